package registry.agent.config;

import java.util.Map;

/** The type of a configuration value. */
sealed interface ValueType {
    enum Scalar implements ValueType {
        TEXT("a string"),
        BOOL("true or false"),
        INT("an integer"),
        NUMBER("a number"),
        DURATION("a duration string such as \"10s\""),
        /** A port to listen on. Zero and negative values disable the listener. */
        PORT("a port from 1 to 65535, or -1 to disable it"),
        /** The port of a service, or 0 if it has none. As in Consul, the range is not checked. */
        SERVICE_PORT("a port from 0 to 65535"),
        TEXTS("a list of strings"),
        TEXT_MAP("an object whose values are strings"),
        /** A map from names to lists of strings, such as HTTP headers. */
        TEXTS_MAP("an object whose values are lists of strings"),
        /** A value of any type. This type is used for settings that are ignored or are validated by other code. */
        ANY("anything");

        private final String description;

        Scalar(String description) {
            this.description = description;
        }

        /** Returns the description of the type for error messages. */
        String description() {
            return description;
        }
    }

    /**
     * An object with a fixed set of keys.
     *
     * @param keys the settings by normalized name. A setting has an additional entry for each of its aliases.
     */
    record Section(Map<String, Setting> keys) implements ValueType {}

    /** A list of objects that have the same keys. */
    record Sections(Section of) implements ValueType {}

    /** An object with user-defined keys, in which every value is an object of the section type {@code of}. */
    record SectionMap(Section of) implements ValueType {}
}
