package registry.agent.http.local;

import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import registry.agent.config.AgentConfig;
import registry.agent.gossip.Membership;
import registry.agent.http.route.ApiRequest;
import registry.agent.http.route.RequiredPermission;
import registry.agent.http.route.RouteTable;
import registry.api.ApiException;
import registry.api.Member;
import registry.api.compat.ConsulVersion;
import registry.api.compat.GoBool;
import registry.api.duration.GoDuration;
import registry.api.json.Json;
import registry.common.acl.Authorizer;
import registry.common.acl.Permission;
import registry.common.acl.Resource;
import registry.common.net.IpAddresses;
import registry.rpc.ApiResponse;
import registry.rpc.RouteFlag;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;
import registry.server.members.AgentNodeEndpoint;

/** The {@code /v1/agent} endpoints for agent information, membership and lifecycle, compatible with Consul 1.9.8. */
record AgentRoutes(AgentConfig config, ServerClient servers, Membership membership, AgentControl control) {
    void addTo(RouteTable.Builder table) {
        table.with(RequiredPermission.NONE).add("GET", "/v1/agent/version", AgentRoutes::version);
        table.with(RequiredPermission.HANDLER).add("GET", "/v1/agent/members", this::members);
        table.with(RequiredPermission.read(Resource.AGENT))
                .add("GET", "/v1/agent/self", request -> ApiResponse.json(request, self()));
        table.with(RequiredPermission.write(Resource.OPERATOR)).add("PUT", "/v1/agent/force-leave/", this::forceLeave);
        RouteTable.Builder writeRoutes = table.with(RequiredPermission.write(Resource.AGENT));
        writeRoutes.add("PUT", "/v1/agent/join/", this::join);
        writeRoutes.add(
                "PUT",
                "/v1/agent/leave",
                request -> {
                    control.leave();
                    return ApiResponse.empty(200);
                },
                RouteFlag.STOPS_AGENT);
        writeRoutes.add("PUT", "/v1/agent/reload", request -> {
            String keys = String.join(",", control.reload());
            ApiResponse response = ApiResponse.empty(200);
            return keys.isEmpty() ? response : response.with("X-Registry-Restart-Required", keys);
        });
    }

    /** Returns the datacenter from which this agent replicates ACLs, or else its own. */
    private String primaryDatacenter() {
        String primary = config.wan().primary();
        return primary.isEmpty() ? config.node().datacenter() : primary;
    }

    private SortedMap<String, @Nullable Object> self() {
        var self = new TreeMap<String, @Nullable Object>();
        self.put(
                "Config",
                Map.of(
                        "Datacenter", config.node().datacenter(),
                        "PrimaryDatacenter", primaryDatacenter(),
                        "NodeName", config.node().name(),
                        "NodeID", control.node().id(),
                        "Revision", "",
                        "Server", config.node().server(),
                        "Version", ConsulVersion.TEXT));
        self.put("DebugConfig", debugConfig());
        self.put("Coord", null);
        self.put("Member", membership.self());
        self.put("Stats", control.stats());
        self.put("Meta", control.node().meta());
        return self;
    }

    /** Returns the subset of Consul's {@code DebugConfig} that third-party tools read. */
    private SortedMap<String, Object> debugConfig() {
        AgentConfig.Ports ports = config.ports();
        List<String> dns = config.dns().addresses();
        var debug = new TreeMap<String, Object>();
        debug.put("ACLDefaultPolicy", config.acl().server().defaultPolicy().toString());
        debug.put("ACLsEnabled", config.acl().server().enabled());
        debug.put("AdvertiseAddrLAN", config.addresses().advertise());
        debug.put("BindAddr", config.addresses().bind());
        debug.put("ConnectEnabled", false);
        debug.put("DNSAddrs", urls(dns, ports.dns(), "tcp", "udp"));
        debug.put("DNSDomain", config.dns().domain() + ".");
        debug.put("DNSPort", ports.dns());
        debug.put("DNSRecursors", config.dns().recursion().servers());
        debug.put("GRPCPort", -1);
        debug.put("GRPCTLSPort", -1);
        debug.put("HTTPAddrs", urls(config.http().addresses(), ports.http(), "tcp"));
        debug.put("PrimaryDatacenter", primaryDatacenter());
        debug.put("SerfAdvertiseAddrLAN", url("tcp", config.addresses().advertise(), ports.serfLan()));
        debug.put("SerfBindAddrLAN", url("tcp", config.addresses().bind(), ports.serfLan()));
        debug.put("Datacenter", config.node().datacenter());
        debug.put("NodeName", config.node().name());
        debug.put("ServerMode", config.node().server());
        debug.put("DevMode", config.node().devMode());
        debug.put("BootstrapExpect", config.server().bootstrapExpect());
        debug.put(
                "DataDir",
                config.node().dataDir() == null ? "" : config.node().dataDir().toString());
        debug.put("ClientAddrs", config.http().addresses());
        debug.put("HTTPPort", config.ports().http());
        debug.put("ServerPort", config.ports().server());
        debug.put("SerfPortLAN", config.ports().serfLan());
        debug.put("LogLevel", config.log().level());
        debug.put("EnableDebug", config.http().enableDebug());
        debug.put("EnableLocalScriptChecks", config.checks().enableLocalScripts());
        debug.put("EnableRemoteScriptChecks", config.checks().enableScripts());
        debug.put("Telemetry", telemetry());
        return debug;
    }

    /** Returns the telemetry settings, which Netdata uses to decide whether and how to scrape Prometheus metrics. */
    private SortedMap<String, Object> telemetry() {
        AgentConfig.Telemetry settings = config.telemetry();
        var telemetry = new TreeMap<String, Object>();
        telemetry.put("DisableHostname", settings.host().isEmpty());
        telemetry.put("MetricsPrefix", settings.prefix());
        telemetry.put("PrometheusOpts", Map.of("Expiration", GoDuration.format(settings.prometheusRetention())));
        return telemetry;
    }

    private static List<String> urls(List<String> addresses, int port, String... networks) {
        if (port < 0) {
            return List.of();
        }
        return Stream.of(networks)
                .flatMap(network -> addresses.stream().map(address -> url(network, address, port)))
                .toList();
    }

    private static String url(String network, String address, int port) {
        if (address.startsWith("unix://")) {
            return address;
        }
        return network + "://" + IpAddresses.withPort(address, port);
    }

    private static ApiResponse version(ApiRequest request) {
        var version = new TreeMap<String, Object>();
        version.put("SHA", "");
        version.put("BuildDate", "0001-01-01T00:00:00Z");
        version.put("HumanVersion", ConsulVersion.TEXT);
        version.put("FIPS", "");
        return ApiResponse.json(request, version);
    }

    private ApiResponse members(ApiRequest request) {
        boolean wan = !request.query().first("wan").isEmpty();
        String segment = request.query().first("segment");
        if (!segment.isEmpty() && !segment.equals("_all")) {
            throw wan
                    ? ApiException.badRequest("Cannot provide a segment with wan=true")
                    : ApiException.rejected("Network segments are not supported in this version of Consul");
        }
        if (wan && !config.node().server()) {
            return ApiResponse.json(request, null);
        }
        Authorizer caller = request.authorizer();
        List<Member> members = Stream.concat(
                        membership.members().stream(), wan ? control.wanMembers().stream() : Stream.empty())
                .filter(member -> caller.allows(Permission.read(Resource.NODE, member.name())))
                .toList();

        List<Member> poolMembers = wan
                ? members.stream()
                        .filter(member -> "consul".equals(member.tags().get("role")))
                        .map(AgentRoutes::wanMember)
                        .toList()
                : members;
        return request.respondFiltered(
                Member.class, filter -> poolMembers.stream().filter(filter).toList());
    }

    /** Converts a server to a WAN member, which is named {@code NODE.DATACENTER} and has the WAN gossip port. */
    private static Member wanMember(Member server) {
        var tags = new TreeMap<>(server.tags());
        tags.remove(Member.WAN_PORT_TAG);
        return Member.of(server.name() + "." + tags.get("dc"), server.addr(), server.wanPort(), tags, server.status());
    }

    private ApiResponse join(ApiRequest request) {
        String address = request.name("address to join");
        if (!request.query().first("wan").isEmpty()) {
            throw ApiException.rejected(
                    config.node().server()
                            ? "WAN join is not supported at runtime; list the servers of other "
                                    + "datacenters in retry_join_wan"
                            : "Must be a server to join WAN cluster");
        }
        if (address.contains("=")) {
            throw ApiException.rejected(
                    "Cloud auto-join entries cannot be joined at runtime; add the entry to retry_join");
        }
        membership.join(List.of(address));
        return ApiResponse.empty(200);
    }

    private ApiResponse forceLeave(ApiRequest request) throws InterruptedException {
        if (request.query().has("wan")) {
            throw ApiException.badRequest(
                    "The wan parameter is not supported; remove the server from retry_join_wan instead");
        }
        String node = request.rest();
        Member member = membership.members().stream()
                .filter(each -> each.name().equalsIgnoreCase(node))
                .findAny()
                .orElse(null);
        if (member == null && removeThroughLeader(request, /* hasFailed= */ false)) {
            return ApiResponse.empty(200);
        }
        // Gossip comes first, because it works without a leader.
        membership.forceLeave(node, request.query().has("prune"));
        if (member != null && !request.authorizer().isUnrestricted()) {
            removeThroughLeader(request, member.status() != Member.ALIVE);
        }
        return ApiResponse.empty(200);
    }

    private boolean removeThroughLeader(ApiRequest request, boolean hasFailed) throws InterruptedException {
        Map<String, List<String>> params = hasFailed ? Map.of("failed", List.of("")) : Map.of();
        var removal = ServerRequest.of(AgentNodeEndpoint.FORCE_LEAVE, request.credential(), request.rest(), params);
        return Json.read(servers.call(removal).body(), Boolean.class);
    }

    /** Parses the required {@code enable} parameter of the maintenance endpoints. */
    static boolean parseEnable(ApiRequest request) {
        if (!request.query().has("enable")) {
            throw ApiException.badRequest("Missing value for enable");
        }
        String text = request.query().first("enable");
        Boolean enable = GoBool.parse(text);
        if (enable == null) {
            throw ApiException.badRequest("Invalid value for enable: \"" + text + "\"");
        }
        return enable;
    }
}
