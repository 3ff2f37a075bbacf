package registry.cli;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.util.List;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Tests how {@code why} resolves a name, and what it reports about a node. */
class WhyNodeTest {
    private static final String SUMMARY = """
            {"State":"down","Leader":true,"Complete":true,
             "Problems":[
              {"Subject":"node","Name":"gone","State":"down","Title":"Node gone has left","Services":["db"],
               "Nodes":["gone"]},
              {"Subject":"service","Name":"web","State":"degraded","Title":"web is degraded",
               "Services":["web"],"Nodes":["app1","app2"],"Causes":[{"Node":"app1"}]}],
             "ServiceStates":[{"Name":"db","State":"down","Title":"db is down"},
                              {"Name":"web","State":"degraded","Title":"web is degraded"}]}
            """;

    @AutoClose
    private CommandLine line;

    @BeforeEach
    void start() throws IOException {
        line = new CommandLine().on("GET /v1/health/summary", 200, SUMMARY);
        for (String name : List.of("db", "gone", "app1", "app2", "wbe", "ap2", "other")) {
            line.on("GET /v1/health/summary?service=" + name, 200, SUMMARY);
        }
        line.on("GET /v1/catalog/nodes?stale=", 200, "[{\"Node\":\"app2\"}]")
                .on("GET /v1/catalog/services?stale=", 200, "{\"web\":[]}")
                .on(
                        "GET /v1/internal/ui/node/db?stale=",
                        200,
                        "{\"Services\":[],\"Checks\":[{\"Status\":\"passing\"}]}");
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    db        | 2 | db is down                               | ''
                    -node=db  | 0 | Node db is healthy: 0 instances, 1 check | ''
                    gone      | 2 | Node gone has left                       | ''
                    app1      | 1 | web is degraded                          | ''
                    app2      | 1 | web is degraded                          | ''
                    wbe       | 3 | wbe: no service or node has this name    | Did you mean "web"?
                    ap2       | 3 | ap2: no service or node has this name    | Did you mean "app2"?
                    other     | 3 | other: no service or node has this name  | ''
                    -node=wbe | 3 | Node wbe was not found                   | ''
                    """)
    void explainsServiceOrElseNodeOrElseSuggestsName(String argument, int code, String firstLine, String error) {
        var result = line.run("why", argument);
        assertThat(result.out().lines()).first().isEqualTo(firstLine);
        assertThat(result.err().strip()).isEqualTo(error);
        assertThat(result.code()).isEqualTo(code);
        assertThat(line.run("why", argument, "-format=json").code()).isEqualTo(code);
    }

    @ParameterizedTest
    @CsvSource({"s1, critical, 1, Server s1 is unreachable", "s2, passing, 0, Node s2 is healthy"})
    void showsProblemOfServersOnlyForFailedServer(String name, String status, int code, String text) {
        String summary = """
                {"State":"degraded","Leader":true,"Complete":true,"Problems":[
                 {"ID":"servers","Subject":"servers","Name":"","State":"degraded","Title":"Server s1 is unreachable",
                  "Nodes":["s1"]}]}
                """;
        String node = """
                {"Services":[{"Service":"consul"}],"Checks":[{"CheckID":"serfHealth","Status":"%s"}]}
                """;
        line.on("GET /v1/health/summary", 200, summary)
                .on("GET /v1/internal/ui/node/" + name + "?stale=", 200, node.formatted(status));

        var result = line.run("why", "-node=" + name);
        assertThat(result.out()).startsWith(text);
        assertThat(result.code()).isEqualTo(code);
    }

    @ParameterizedTest
    @CsvSource({
        "-node=other, true, 3, The health of other is unknown: failed to look up the node: status 500 (rpc error)",
        "other, false, 2, The health of other is unknown: failed to look up the node: status 500 (rpc error)",
        "gone, true, 2, Node gone has left"
    })
    void failedLookupDoesNotMeanThatNodeIsMissing(String argument, boolean hasLeader, int code, String firstLine) {
        String name = argument.replace("-node=", "");
        String summary = SUMMARY.replace("\"Leader\":true", "\"Leader\":" + hasLeader);
        line.on("GET /v1/health/summary?service=" + name, 200, summary)
                .on("GET /v1/internal/ui/node/" + name + "?stale=", 500, "rpc error");

        var result = line.run("why", argument);
        assertThat(result.out().lines()).first().isEqualTo(firstLine);
        assertThat(result.code()).isEqualTo(code);
    }

    @Test
    void nodeIsUnknownIfAclsHideData() {
        line.on("GET /v1/health/summary", 200, "{\"Leader\":true,\"Complete\":false}");
        assertThat(line.run("why", "-node=db").code()).isEqualTo(3);
    }

    @Test
    void warnsWithoutLeader() {
        line.on("GET /v1/health/summary?service=db", 200, SUMMARY.replace("\"Leader\":true", "\"Leader\":false"));
        assertThat(line.run("why", "db").err()).contains("last known");
    }

    @ParameterizedTest
    @CsvSource({"db, db is down", "other, The health of other is unknown: no problem is visible"})
    void missingTokenHidesHealthButNoVisibleOutage(String name, String firstLine) {
        String summary = SUMMARY.replace("\"Complete\":true", "\"Complete\":false");
        line.on("GET /v1/health/summary?service=" + name, 200, summary);

        var result = line.run("why", name);
        assertThat(result.out().lines()).first().isEqualTo(firstLine);
        assertThat(result.err()).contains("No token was sent");
    }
}
