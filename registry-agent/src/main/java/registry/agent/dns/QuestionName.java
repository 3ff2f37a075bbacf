package registry.agent.dns;

import java.util.List;
import java.util.Set;
import org.xbill.DNS.Type;

/** The result of parsing a query name in the Consul domain. It identifies the type of lookup and what to look up. */
sealed interface QuestionName {
    /** A node lookup. The node name may contain dots. */
    record OfNode(String node) implements QuestionName {}

    /**
     * A lookup of the healthy instances of a service.
     *
     * @param tag the required tag, which may contain dots, or an empty string for all instances
     */
    record OfService(String service, String tag) implements QuestionName {}

    /** A prepared query lookup by ID or by name. The name may contain dots. */
    record OfQuery(String query) implements QuestionName {}

    /** A lookup of an IP address that is encoded in the name in hexadecimal. */
    record OfAddress(String digits) implements QuestionName {}

    /**
     * An empty non-terminal: a name that has no records but has names below it. The response must not be NXDOMAIN.
     * Otherwise, resolvers that use QNAME minimization (RFC 9156) would conclude that the names below it do not exist
     * either.
     */
    record Parent() implements QuestionName {}

    /** A name that cannot exist, for example because it has an unsupported keyword. */
    record Nonexistent() implements QuestionName {}

    Parent PARENT = new Parent();
    Nonexistent NONEXISTENT = new Nonexistent();

    /**
     * The subset of {@code KEYWORDS} that this agent serves. The remaining keywords require a service mesh, which is
     * not supported.
     */
    Set<String> SUPPORTED_KEYWORDS = Set.of("node", "service", "query", "addr");

    /** The labels that select the type of lookup. Only a datacenter may appear between a keyword and the domain. */
    Set<String> KEYWORDS = Set.of("node", "service", "query", "addr", "connect", "ingress", "virtual");

    /**
     * Converts the suffix {@code DATACENTER.dc} of Consul 1.13 to {@code DATACENTER}. A {@code dc} in the position of
     * the datacenter is kept, because it is the name of a datacenter.
     */
    static List<String> withoutDcLabel(List<String> labels) {
        if (labels.isEmpty() || !labels.getLast().equals("dc")) {
            return labels;
        }
        return endsWithDatacenter(labels) ? labels : labels.subList(0, labels.size() - 1);
    }

    /**
     * Returns whether the last label is in the position of a datacenter: after a keyword, or after the short SRV form
     * {@code _service._tag}.
     */
    static boolean endsWithDatacenter(List<String> labels) {
        if (labels.size() < 2) {
            return false;
        }
        String previous = labels.get(labels.size() - 2);
        return KEYWORDS.contains(previous)
                || (previous.startsWith("_") && !labels.getLast().startsWith("_"));
    }

    /**
     * Parses a query name.
     *
     * @param labels the labels that precede the domain, in lowercase
     * @param datacenter the datacenter that is being queried. A name that specifies a different datacenter is parsed as
     *     nonexistent.
     */
    static QuestionName of(List<String> labels, int type, String datacenter) {
        int keyword = labels.size() - 1;
        while (keyword >= 0 && !KEYWORDS.contains(labels.get(keyword))) {
            keyword--;
        }
        if (keyword < 0) {
            return parseWithoutKeyword(labels, type, datacenter);
        }
        if (!matchesDatacenter(labels.subList(keyword + 1, labels.size()), datacenter)) {
            return NONEXISTENT;
        }
        List<String> subject = labels.subList(0, keyword);
        if (subject.isEmpty()) {
            return SUPPORTED_KEYWORDS.contains(labels.get(keyword)) ? PARENT : NONEXISTENT;
        }
        return switch (labels.get(keyword)) {
            case "node" -> new OfNode(String.join(".", subject));
            case "service" -> service(subject);
            case "query" -> query(subject);
            case "addr" -> subject.size() == 1 ? new OfAddress(subject.getFirst()) : NONEXISTENT;
            default -> NONEXISTENT;
        };
    }

    /**
     * Parses a name that contains none of the {@code KEYWORDS}. Three such names are valid: the domain itself, the
     * short SRV form {@code _service._tag}, and its parent name {@code _tag}. Each of them may also specify a
     * datacenter.
     */
    private static QuestionName parseWithoutKeyword(List<String> labels, int type, String datacenter) {
        int subject = 0;
        while (subject < labels.size() && labels.get(subject).startsWith("_")) {
            subject++;
        }
        if (subject > 2 || !matchesDatacenter(labels.subList(subject, labels.size()), datacenter)) {
            return NONEXISTENT;
        }
        return subject == 2 && type == Type.SRV ? service(labels.subList(0, 2)) : PARENT;
    }

    private static boolean matchesDatacenter(List<String> suffix, String datacenter) {
        return suffix.isEmpty() || (suffix.size() == 1 && suffix.getFirst().equals(datacenter));
    }

    private static QuestionName service(List<String> subject) {
        if (subject.size() == 2 && isRfc2782(subject)) {
            String tag = subject.get(1).substring(1);
            return new OfService(subject.getFirst().substring(1), tag.equals("tcp") ? "" : tag);
        }
        return new OfService(subject.getLast(), String.join(".", subject.subList(0, subject.size() - 1)));
    }

    private static QuestionName query(List<String> subject) {
        return new OfQuery(
                isRfc2782(subject)
                        ? String.join(".", subject.subList(0, subject.size() - 1))
                                .substring(1)
                        : String.join(".", subject));
    }

    private static boolean isRfc2782(List<String> subject) {
        return subject.size() >= 2
                && subject.getFirst().startsWith("_")
                && subject.getLast().startsWith("_");
    }
}
