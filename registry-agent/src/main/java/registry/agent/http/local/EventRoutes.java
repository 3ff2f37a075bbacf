package registry.agent.http.local;

import com.google.re2j.Pattern;
import com.google.re2j.PatternSyntaxException;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Predicate;
import java.util.stream.Stream;
import registry.agent.config.AgentConfig;
import registry.agent.gossip.Membership;
import registry.agent.gossip.event.UserEvent;
import registry.agent.http.route.ApiRequest;
import registry.agent.http.route.QueryString;
import registry.agent.http.route.ReadOptions;
import registry.agent.http.route.RequiredPermission;
import registry.agent.http.route.RouteTable;
import registry.agent.local.LocalState;
import registry.api.AgentService;
import registry.api.ApiException;
import registry.common.acl.Authorizer;
import registry.common.acl.Permission;
import registry.common.acl.Resource;
import registry.common.filter.BoundedRegex;
import registry.common.util.UniqueIds;
import registry.rpc.ApiResponse;
import registry.rpc.RouteFlag;

/** The {@code /v1/event} endpoints for user events, which are gossiped to all nodes. Compatible with Consul 1.9.8. */
record EventRoutes(AgentConfig config, Membership membership, LocalState local) {
    private static final int MAX_BYTES = 512;
    private static final Duration DEFAULT_WAIT_TIME = Duration.ofMinutes(10);

    /**
     * Returns whether the event's filters match this node and its services. Returns false for an invalid event.
     * Received events must be validated here, because any member can broadcast an event without using the HTTP API.
     */
    static boolean matchesFilters(UserEvent event, String node, Collection<AgentService> services) {
        try {
            requireSize(event);
            UUID.fromString(event.id());
            if (!anyMatches(event.nodeFilter(), Stream.of(node))) {
                return false;
            }
            if (event.serviceFilter().isEmpty()) {
                return true;
            }
            Predicate<String> name = matcher(event.serviceFilter());
            // Consul documents a filter on the name, but applies it to the ID.
            Predicate<String> id = matcher(event.serviceFilter());
            Stream<AgentService> matchingServices =
                    services.stream().filter(service -> name.test(service.service()) || id.test(service.id()));
            return event.tagFilter().isEmpty()
                    ? matchingServices.findAny().isPresent()
                    : anyMatches(event.tagFilter(), matchingServices.flatMap(service -> service.tags().stream()));
        } catch (PatternSyntaxException | IllegalArgumentException | ApiException e) {
            return false; // The event is invalid, or its filter is unsupported or too expensive.
        }
    }

    private static boolean anyMatches(String filter, Stream<String> values) {
        return filter.isEmpty() || values.anyMatch(matcher(filter));
    }

    /** Returns a predicate that throws once all of its inputs together are too long to match. */
    private static Predicate<String> matcher(String filter) {
        Pattern regex = BoundedRegex.compile(filter);
        var remaining = new AtomicLong(BoundedRegex.maxInputLength(regex));
        return text -> {
            if (remaining.addAndGet(-1L - text.length()) < 0) {
                throw ApiException.badRequest("event filter is too expensive: " + filter);
            }
            return regex.matcher(text).find();
        };
    }

    /** Makes this agent ignore the received events whose filters do not match it. */
    void installEventFilter() {
        membership
                .events()
                .setFilter(event -> matchesFilters(
                        event, config.node().name(), local.services().values()));
    }

    void addTo(RouteTable.Builder table) {
        table.with(RequiredPermission.HANDLER, RouteFlag.DATACENTER).add("PUT", "/v1/event/fire/", this::fire);
        table.with(RequiredPermission.HANDLER).add("GET", "/v1/event/list", this::list, RouteFlag.WAITS);
    }

    private ApiResponse fire(ApiRequest request) {
        String name = request.rest();
        if (name.isEmpty()) {
            throw ApiException.badRequest("Missing name");
        }
        request.authorizer().require(Permission.write(Resource.EVENT, name));
        QueryString query = request.query();
        byte[] payload = request.body().length == 0 ? null : request.body();
        var event = new UserEvent(
                UniqueIds.next().toString(),
                name,
                payload,
                validateRegex("node", query.first("node")),
                validateRegex("service", query.first("service")),
                validateRegex("tag", query.first("tag")),
                /* version= */ 1,
                /* lTime= */ 0);
        if (!event.tagFilter().isEmpty() && event.serviceFilter().isEmpty()) {
            throw ApiException.rejected("Cannot provide tag filter without service filter");
        }
        requireSize(event);
        membership.fire(event);
        return ApiResponse.json(request, event);
    }

    private static void requireSize(UserEvent event) {
        byte[] payload = event.payload();
        int filters = event.nodeFilter().length()
                + event.serviceFilter().length()
                + event.tagFilter().length();
        if (filters > MAX_BYTES || event.name().length() + (payload == null ? 0 : payload.length) > MAX_BYTES) {
            throw ApiException.rejected(
                    "1 error occurred:\n\t* error broadcasting event to segment \"\": user event exceeds configured limit of 512 bytes before encoding\n\n");
        }
    }

    private static String validateRegex(String filterType, String filter) {
        try {
            BoundedRegex.compile(filter);
            return filter;
        } catch (PatternSyntaxException e) {
            throw ApiException.rejected("Invalid %s filter: error parsing regexp: %s: `%s`"
                    .formatted(filterType, e.getDescription(), e.getPattern()));
        }
    }

    /**
     * Lists events. If the {@code index} parameter equals the current index of the list, blocks until that index
     * changes or the wait time elapses.
     */
    private ApiResponse list(ApiRequest request) throws InterruptedException {
        ReadOptions options = ReadOptions.of(request, config.queries(), false);
        String clientIndex = request.query().first("index");
        if (request.hasIndex()) {
            Duration requestedWait = ReadOptions.parseWait(request.query().first("wait"));
            LocalStateWatcher.await(
                    membership.events()::watch,
                    () -> !clientIndex.equals(index(matching(request))),
                    options.maxWait().isZero()
                            ? ReadOptions.waitTimeWithJitter(
                                    requestedWait,
                                    DEFAULT_WAIT_TIME,
                                    config.queries().maxTime())
                            : options.maxWait());
        }
        List<UserEvent> events = matching(request);
        return request.respond(() -> events).with(ReadOptions.INDEX_HEADER, index(events));
    }

    /** Returns the events that the caller may read, filtered by the {@code name} parameter. */
    private List<UserEvent> matching(ApiRequest request) {
        Authorizer caller = request.authorizer();
        String name = request.query().first("name");
        return membership.events().all().stream()
                .filter(event -> caller.allows(Permission.read(Resource.EVENT, event.name())))
                .filter(event -> name.isEmpty() || event.name().equals(name))
                .toList();
    }

    /**
     * Returns the index of an event list: the XOR of the two halves of the last event's ID, or 1 if the list is empty.
     * The index is not monotonic.
     */
    private static String index(List<UserEvent> events) {
        if (events.isEmpty()) {
            return "1";
        }
        UUID last = UUID.fromString(events.getLast().id());
        return Long.toUnsignedString(last.getMostSignificantBits() ^ last.getLeastSignificantBits());
    }
}
