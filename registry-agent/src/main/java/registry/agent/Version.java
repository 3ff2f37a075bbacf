package registry.agent;

import registry.common.os.TextFiles;

/** The version of this program. */
public final class Version {
    /** What {@code registry version} prints, Consul's version in the first line. */
    public static final String TEXT = TextFiles.resource(Version.class, "version.txt");

    /** With the commit that it was built from: {@code 0.9.0+b650d53d12}. */
    public static final String REGISTRY = TEXT.substring(TEXT.lastIndexOf(' ') + 1).strip();

    private Version() {}
}
