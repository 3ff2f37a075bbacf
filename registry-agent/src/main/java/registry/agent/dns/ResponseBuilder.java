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

    final List<Group> groups = new ArrayList<>();
    final List<Record> authority = new ArrayList<>();

    /** The additional records that do not belong to a particular answer. Truncation drops them first. */
    final List<Record> additional = new ArrayList<>();

    final int rcode;
    final boolean authoritative;

    /** Whether answers were omitted because the response had reached the maximum number of answers. */
    boolean exceedsAnswerLimit;

    /** Whether answers were omitted because they could not fit in the message. */
    boolean exceedsSizeLimit;

    ResponseBuilder() {
        this(Rcode.NOERROR, true);
    }

    ResponseBuilder(int rcode, boolean authoritative) {
        this.rcode = rcode;
        this.authoritative = authoritative;
    }

    void add(Record answer) {
        groups.add(new Group(answer, List.of()));
    }

    void add(Record answer, List<Record> extras) {
        groups.add(new Group(answer, extras));
    }
}
