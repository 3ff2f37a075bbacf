package registry.agent;

import registry.common.os.TextFiles;

/** The version of this build. */
public final class Version {
    /**
     * The output of {@code registry version}. The first line names the Consul version that this build is compatible
     * with.
     */
    public static final String TEXT = TextFiles.resource(Version.class, "version.txt");

    /**
     * The registry version, such as {@code 0.9.0+b650d53d12}. The commit ID after the plus sign is present only if the
     * build sets it, as the Makefile does.
     */
    public static final String REGISTRY =
            TEXT.substring(TEXT.lastIndexOf(' ') + 1).strip();

    private Version() {}
}
