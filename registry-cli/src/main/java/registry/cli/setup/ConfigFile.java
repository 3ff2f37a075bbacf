package registry.cli.setup;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.attribute.GroupPrincipal;
import java.nio.file.attribute.PosixFilePermissions;
import java.nio.file.attribute.UserPrincipalNotFoundException;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import registry.cli.terminal.CommandException;
import registry.common.hcl.HclParser;
import registry.common.os.DurableFiles;

/** The file that {@code registry setup} writes in a configuration directory. */
record ConfigFile(Path directory) {
    /** The group of the user that the systemd unit runs the agent as. */
    private static final String AGENT_GROUP = "registry";

    /** Finds the key without parsing the file, so that a syntax error does not lose the key. */
    private static final Pattern KEY = Pattern.compile("(?m)^\\s*encrypt\\s*=\\s*\"([^\"]+)\"");

    /** Returns the path. The name sorts first, so that the operator's files override this one. */
    Path path() {
        return directory.resolve("00-setup.hcl");
    }

    boolean exists() {
        return Files.exists(path(), LinkOption.NOFOLLOW_LINKS);
    }

    Optional<String> key() throws IOException {
        return KEY.matcher(read()).results().map(match -> match.group(1)).findFirst();
    }

    /** Returns whether the file has the settings in {@code hcl}, ignoring comments and layout. */
    boolean hasSettings(String hcl) throws IOException {
        try {
            return HclParser.parse(read()).equals(HclParser.parse(hcl));
        } catch (HclParser.SyntaxException e) {
            return false;
        }
    }

    private String read() throws IOException {
        return Files.isRegularFile(path()) ? new String(Files.readAllBytes(path()), UTF_8) : "";
    }

    /** Returns the other files that the agent loads from the directory. */
    List<String> siblings() throws IOException {
        if (!Files.exists(directory)) {
            return List.of();
        }
        try (Stream<Path> files = Files.list(directory)) {
            return files.filter(file -> !file.equals(path()) && !Files.isDirectory(file))
                    .map(Path::toString)
                    .filter(name -> name.endsWith(".hcl") || name.endsWith(".json"))
                    .sorted()
                    .toList();
        }
    }

    /**
     * Writes the file atomically. Only the owner and, if possible, the agent's group can read it.
     *
     * @param mayReplace if false, the write fails if the file exists, even if a concurrent run has just created it
     * @return whether the agent's group can read the file
     */
    boolean write(String hcl, boolean mayReplace) throws IOException {
        Path staged = directory.resolve(".setup-" + UUID.randomUUID());
        DurableFiles.replace(staged, hcl.getBytes(UTF_8));
        try {
            boolean isShared = shareWithAgent(staged);
            if (!mayReplace) {
                // A rename cannot test atomically whether its target exists.
                Files.createFile(path());
            }
            Files.move(staged, path(), StandardCopyOption.ATOMIC_MOVE);
            DurableFiles.syncDirectory(directory);
            return isShared;
        } catch (FileAlreadyExistsException e) {
            throw new CommandException(
                    "Nothing was written, because another process has just created %s. ".formatted(path())
                            + "To compare its settings with yours, run this command again.");
        } finally {
            Files.deleteIfExists(staged);
        }
    }

    private static boolean shareWithAgent(Path file) throws IOException {
        try {
            GroupPrincipal group =
                    file.getFileSystem().getUserPrincipalLookupService().lookupPrincipalByGroupName(AGENT_GROUP);
            Files.setAttribute(file, "posix:group", group);
        } catch (UserPrincipalNotFoundException | FileSystemException e) {
            // No package has created the group, or the user is neither root nor a member of it.
            return false;
        }
        Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rw-r-----"));
        return true;
    }
}
