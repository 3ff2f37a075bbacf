package registry.cli;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Tests the output of {@code services list}. */
class ServiceListTest {
    @AutoClose
    private CommandLine line;

    @BeforeEach
    void start() throws IOException {
        line = new CommandLine();
    }

    @Test
    void combinesChecksOfInstanceAndNode() {
        line.on("GET /v1/internal/ui/nodes", 200, """
                [{"Node":"n1","Address":"10.0.0.1",
                  "Services":[{"Service":"web","ID":"web-1","Port":80},
                              {"Service":"db","ID":"db","Address":"::1","Port":5432},
                              {"Service":"job","ID":"job","SocketPath":"/run/job"}],
                  "Checks":[{"CheckID":"a","ServiceID":"web-1","Status":"critical"},
                            {"CheckID":"b","ServiceID":"web-1","Status":"warning"},
                            {"CheckID":"_service_maintenance:job","ServiceID":"job","Status":"critical"}]},
                 {"Node":"n2","Address":"10.0.0.2",
                  "Services":[{"Service":"web","ID":"web-2"}],
                  "Checks":[{"CheckID":"disk","ServiceID":"","Status":"warning"}]}]
                """);
        assertThat(line.run("services", "list").out()).isEqualTo("""
                        Service  ID     Node  Address      Health
                        db       db     n1    [::1]:5432   passing
                        job      job    n1    /run/job     maintenance
                        web      web-1  n1    10.0.0.1:80  critical
                        web      web-2  n2    10.0.0.2     warning
                        """);
    }

    @Test
    void printsInstancesOfOneServiceAsJson() {
        line.on("GET /v1/health/service/web", 200, """
                [{"Node":{"Node":"n1","Address":"10.0.0.1"},
                  "Service":{"Service":"web","ID":"web-1","Port":80},"Checks":[]}]
                """);
        assertThat(line.run("services", "list", "web", "-format=json").out()).isEqualToIgnoringWhitespace("""
                        [{"Service":"web","ID":"web-1","Node":"n1","Address":"10.0.0.1","Port":80,
                          "Health":"passing"}]
                        """);
    }

    @Test
    void suggestsSimilarServiceIfThereAreNoInstances() {
        line.on("GET /v1/health/service/wbe", 200, "[]").on("GET /v1/catalog/services", 200, "{\"db\":[],\"web\":[]}");
        assertThat(line.run("services", "list", "wbe").err())
                .isEqualTo("No instances of service \"wbe\" found. Did you mean \"web\"?\n");
    }
}
