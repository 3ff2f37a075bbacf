package registry.agent.dns;

import java.util.ArrayList;
import java.util.List;
import org.xbill.DNS.Rcode;
import org.xbill.DNS.Record;

/**
 * A DNS response before truncation. Each answer is grouped with its additional records, so that truncation drops the
 * answer and those records together.
 */
final class ResponseBuilder {
    record Group(Record answer, List<Record> extras) {}

    enum Limit {
        NONE,
        ANSWERS,
        SIZE
    }

    final List<Group> groups = new ArrayList<>();
    final List<Record> authority = new ArrayList<>();

    /** The additional records that do not belong to a particular answer. Truncation drops them first. */
    final List<Record> additional = new ArrayList<>();

    final int rcode;
    final boolean authoritative;

    /** The limit that caused answers to be omitted. */
    Limit exceededLimit = Limit.NONE;

    ResponseBuilder() {
        this(Rcode.NOERROR, true);
    }

    ResponseBuilder(int rcode, boolean authoritative) {
        this.rcode = rcode;
        this.authoritative = authoritative;
    }

    static ResponseBuilder failure(int rcode) {
        return new ResponseBuilder(rcode, /* authoritative= */ false);
    }

    void add(Record answer) {
        groups.add(new Group(answer, List.of()));
    }

    void add(Record answer, List<Record> extras) {
        groups.add(new Group(answer, extras));
    }
}
