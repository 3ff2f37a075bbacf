package registry.it.ui;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import registry.api.HealthSummary;
import registry.api.HealthSummary.Advice;
import registry.api.HealthSummary.Cause;
import registry.api.HealthSummary.Kind;
import registry.api.HealthSummary.Problem;
import registry.api.HealthSummary.ServiceState;
import registry.api.HealthSummary.State;
import registry.api.HealthSummary.Subject;
import registry.api.HealthSummary.Totals;
import registry.api.json.Json;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Browser;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * Tests how the web UI displays the health summary. One agent cannot have every kind of problem, so some tests replace
 * the summary's response in the browser.
 */
final class UiProblemsIT {
    /** The name of the agent's node. The tests also give it to a service and an HAProxy. */
    private static final String NAME = "n1";

    private static AgentProcess agent;
    private static Browser browser;
    private static int pageLoads;

    @BeforeAll
    static void start(@TempDir Path profile) throws Exception {
        Browser.assumeInstalled();
        agent = AgentProcess.agent().with("ui_config", Map.of("enabled", true)).start();
        agent.putJson("/v1/agent/service/register", "{\"Name\": \"n1\"}");
        browser = new Browser(profile);
    }

    @AfterAll
    static void stop() throws Exception {
        if (browser != null) {
            browser.close();
        }
        if (agent != null) {
            agent.close();
        }
    }

    @BeforeEach
    void loadOverview() {
        String query = "?load=" + ++pageLoads;
        browser.open("http://" + agent.http() + "/ui/" + query);
        browser.awaitTrue("location.search === '%s'".formatted(query));
        browser.awaitText(".change", NAME);
    }

    @AfterEach
    void assertNoBrowserErrors() {
        browser.assertNoErrors();
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void displaysEveryKindOfProblem(boolean hasOptionalFields) throws Exception {
        List<Problem> problems = Stream.of(Kind.values())
                .map(kind -> problem(kind, hasOptionalFields))
                .toList();
        String session = agent.putJson("/v1/session/create", "{}").path("ID").asString();
        agent.putJson("/v1/kv/registry-haproxy/n1/" + session + "?acquire=" + session, "{\"inSync\": true}");
        replaceSummary(summary(true, problems));

        assertCards("#/", problems);
        assertCards(
                "#/nodes/n1",
                problems.stream().filter(each -> each.nodes().contains(NAME)).toList());
        assertCards("#/haproxy", withSubject(problems, Subject.HAPROXY));
        assertCards("#/cluster", withSubject(problems, Subject.SERVERS));
        assertCards("#/services/n1", hasOptionalFields ? problems : List.of());
        browser.click("header a", "Nodes");
        for (Problem problem : withSubject(problems, Subject.NODE)) {
            browser.awaitText("[aria-label=Nodes]", problem.title());
        }
        agent.putJson("/v1/txn", "[{\"KV\": {\"Verb\": \"delete-tree\", \"Key\": \"registry-haproxy/\"}}]");
    }

    @Test
    void nodeIsNotPassingWhileItsRegistrationIsRejected() {
        var problems = List.of(Problem.of(Kind.REGISTRATION_FAILED, State.DEGRADED, "", "Rejected", "denied")
                .withNodes(List.of(NAME)));
        replaceSummary(summary(true, problems));

        assertCards("#/nodes/n1", problems);
        browser.awaitText("h1 .status", "Warning");
        assertCards("#/nodes/other", List.of());
        browser.click("header a", "Nodes");
        browser.awaitText("tr:has(.warning)", "Rejected");
    }

    @Test
    void serviceIsNotPassingWhileItsRegistrationIsRejected() throws Exception {
        agent.put("/v1/agent/service/register", "{\"Name\": \"ledger\"}");
        var problems = List.of(Problem.of(Kind.REGISTRATION_FAILED, State.DEGRADED, "", "Rejected", "denied")
                .withServices(List.of("ledger")));
        var state = new ServiceState("ledger", State.DEGRADED, "degraded", "", null, 1, 1, List.of(), List.of());
        replaceSummary(summary(true, problems).set("ServiceStates", Json.tree(Json.write(List.of(state)))));

        assertCards("#/services/ledger", problems);
        browser.awaitText("h1 .status", "Warning");
        agent.put("/v1/agent/service/deregister/ledger", "");
    }

    @Test
    void claimsThatNoLoadBalancerReportsOnlyAfterLoadingTheReports() {
        browser.click("header a", "Sessions");
        browser.awaitText("h1", "Sessions");
        browser.value("""
                (otherFetch => {
                    const released = new Promise(resolve => window.release = resolve);
                    window.fetch = (url, options) => url.pathname.startsWith('/v1/kv/')
                        ? released.then(() => otherFetch(url, options))
                        : otherFetch(url, options);
                })(fetch)
                """);
        browser.click("header a", "Overview");
        String tile = ".total[href$=haproxy]";
        browser.awaitText(tile, "Load balancers");
        assertThat(browser.texts(tile).getFirst()).doesNotContain("None reporting");

        browser.value("release()");
        browser.awaitText(tile, "None reporting");
    }

    @Test
    void showsProblemsBeforeTotalsOnlyOnPhone() {
        var problems = List.of(problem(Kind.NODE_CHECK, true));
        replaceSummary(summary(true, problems));
        assertCards("#/", problems);

        String top = "document.querySelector('%s').getBoundingClientRect().top";
        String isProblemFirst = top.formatted(".problem") + " < " + top.formatted(".totals");
        assertThat(browser.valueAtWidth(390, isProblemFirst).asBoolean()).isTrue();
        assertThat(browser.valueAtWidth(1360, isProblemFirst).asBoolean()).isFalse();
    }

    @Test
    void confinesRenderingErrorToItsComponentAndRecovers() {
        var problems = List.of(problem(Kind.NODE_CHECK, true), problem(Kind.AGENT_WARNING, true));
        replaceSummary(summary(true, problems));
        assertCards("#/", problems);

        ObjectNode malformed = summary(true, problems);
        malformed.withObject("/Problems/0").putNull("Causes");
        malformed.withObject("/Totals").putNull("Nodes");
        replaceSummary(malformed);
        browser.awaitText(".problem .render-error", "could not be displayed");
        assertThat(browser.texts(".render-error")).hasSize(2);
        assertThat(browser.texts(".problem h3")).hasSize(2);
        assertThat(browser.texts(".cause")).hasSize(1);
        assertThat(browser.texts(".total")).hasSize(6);
        assertThat(browser.texts(".change")).isNotEmpty();

        replaceSummary(summary(true, problems));
        browser.awaitTexts(".render-error");
        assertCards("#/", problems);
        assertThat(browser.takeErrors()).isNotEmpty().allMatch(error -> error.contains("null"));
    }

    @Test
    void showsLostQuorumAndGrayStatesWhileOtherRequestsHang() {
        browser.value("""
                window.fetch = () => (window.isHanging = true, new Promise(() => {}));
                """);
        browser.awaitTrue("window.isHanging");
        var problems = List.of(problem(Kind.NO_LEADER, true), problem(Kind.CHECKS_FAILING, true));
        replaceSummary(summary(false, problems));
        // Restart the requests, as when the page loads.
        browser.value("document.dispatchEvent(new Event('visibilitychange'))");

        assertCards("#/", problems);
        String gray = color("footer");
        assertThat(color(".problem:first-child .status")).isEqualTo(color("h1 .status"));
        assertThat(color("h1 .status")).isNotEqualTo(gray);
        assertThat(color(".problem:last-child .status")).isEqualTo(gray);
        assertThat(color(".total .status")).isEqualTo(gray);
        browser.awaitText(".total[href='#/cluster']:has(.unknown)", "Health unknown");
    }

    @Test
    void showsErrorBelowShortHeadlineAndDropsEarlierAdvice() {
        var problems = List.of(problem(Kind.NODE_LEFT, true));
        replaceSummary(summary(true, problems));
        assertCards("#/", problems);

        browser.value("window.fetch = async () => new Response('No server', {status: 500})");

        browser.awaitTexts("h1", "Unknown Cluster health is unknown");
        browser.awaitText(".problem.unknown", "The health summary is unavailable");
        assertThat(browser.texts(".problem-detail"))
                .containsExactly("No server", problems.getFirst().detail());
        assertThat(browser.texts(".advice, .problem button")).isEmpty();
    }

    @Test
    void namesChangedCheckAndKeepsItsOutageRedWithoutLeader() throws Exception {
        String registration = """
                {"Node": "far", "Address": "10.0.0.2", "Service": {"Service": "queue"},
                 "Check": {"Name": "Backlog", "ServiceID": "queue", "Status": "%s"}}
                """;
        agent.putJson("/v1/catalog/register", registration.formatted("passing"));
        agent.putJson("/v1/catalog/register", registration.formatted("critical"));
        browser.value("location.hash = '#/nodes/far'");
        browser.awaitText("button.destructive", "Remove node");
        browser.awaitText(".change .subject", "on far, Backlog");
        String bar = "document.querySelector('.bars .critical')";
        browser.awaitTrue(bar + " !== null");
        String fill = "getComputedStyle(%s).fill".formatted(bar);
        String red = browser.value(fill).asString();

        replaceSummary(summary(false, List.of(problem(Kind.NO_LEADER, true))));

        browser.awaitText("[role=alert]", "Look: here");
        assertThat(browser.value(fill).asString()).startsWith("rgb").isEqualTo(red);
        assertThat(browser.texts("button.destructive")).isEmpty();
        agent.putJson("/v1/catalog/deregister", "{\"Node\": \"far\", \"ServiceID\": \"queue\"}");
        agent.putJson("/v1/catalog/deregister", "{\"Node\": \"far\"}");
    }

    @Test
    void showsDisappearedServiceAsDownUntilDismissed() throws Exception {
        agent.putJson("/v1/catalog/register", """
                {"Node": "gone", "Address": "10.0.0.1", "Service": {"Service": "mailer"},
                 "Check": {"CheckID": "serfHealth", "Name": "Serf", "Status": "passing"}}
                """);
        browser.click("header a", "Services");
        browser.awaitText("tr:has(.passing)", "mailer");

        agent.putJson("/v1/catalog/deregister", "{\"Node\": \"gone\"}");
        browser.click("tr:has(.critical) a", "mailer");
        browser.awaitText("h1 .status", "Critical");
        browser.awaitText(".change", "Down");
        browser.awaitTrue("document.querySelector('.main + .bars .critical') !== null");

        browser.value("location.hash = '#/?q=node:gone'");
        browser.awaitText("h1", "mailer is down");
        browser.awaitTexts(".problem h3", "Node gone has left the cluster");
        browser.value("location.hash = '#/services/mailer'");
        browser.awaitTrue("document.querySelector('.main + .bars') !== null");

        browser.click(".problem button", "Dismiss");
        browser.awaitTexts("dialog code", "registry dismiss node:gone");
        browser.click("dialog button", "Dismiss");
        browser.awaitTexts(".problem");
        browser.awaitText(".change", "dismissed");
        assertThat(browser.texts(".main + .bars .critical")).hasSize(1);
        browser.click("header a", "Overview");
        browser.awaitText("h1", "Cluster is healthy");
    }

    /** Opens a page, and asserts that it shows all fields of exactly the given problems. */
    private static void assertCards(String fragment, List<Problem> problems) {
        browser.value("location.hash = '%s'".formatted(fragment));
        browser.awaitTexts(".problem h3", problems.stream().map(Problem::title).toArray(String[]::new));
        assertThat(browser.texts(".render-error")).isEmpty();
        assertThat(browser.texts(".problem")).zipSatisfy(problems, (card, problem) -> {
            assertThat(card).contains(problem.detail());
            assertThat(card.contains("Dismiss")).isEqualTo(problem.dismissible());
            problem.advice().forEach(step -> assertThat(card).contains(step.text(), step.command()));
        });
    }

    private static Problem problem(Kind kind, boolean hasOptionalFields) {
        // The texts contain separators, to verify that the UI does not split them.
        String title = kind + ": title";
        String detail = hasOptionalFields ? kind + ": detail. Run: registry x" : "";
        Problem problem = Problem.of(kind, State.DOWN, NAME, title, detail).withId(kind.name());
        if (!hasOptionalFields) {
            return problem;
        }
        var cause = new Cause(NAME, "disk", "Disk", "critical", null, "full", 0, List.of(NAME));
        return problem.withSince(Instant.now())
                .withServices(List.of(NAME, "healthy"))
                .withNodes(List.of(NAME))
                .withCauses(List.of(cause))
                .withAdvice(List.of(new Advice("Look: here", "ls 'a. b'"), new Advice("Wait", "")));
    }

    private static List<Problem> withSubject(List<Problem> problems, Subject subject) {
        return problems.stream().filter(problem -> problem.subject() == subject).toList();
    }

    private static ObjectNode summary(boolean hasLeader, List<Problem> problems) {
        var totals = new Totals(1, 0, 1, 1, 1, 0, 1);
        var states = List.of(new ServiceState(NAME, State.DOWN, "down", "", null, 0, 1, List.of(), List.of()));
        var summary = new HealthSummary(State.DOWN, "Down", hasLeader, true, 1, totals, problems, states, List.of());
        return (ObjectNode) Json.tree(Json.write(summary));
    }

    /** Makes the page receive this summary until it is reloaded. */
    private static void replaceSummary(JsonNode summary) {
        browser.value("""
                (otherFetch => window.fetch = (url, options) => url.pathname === '/v1/health/summary'
                    ? Promise.resolve(Response.json(%s))
                    : otherFetch(url, options))(fetch)
                """.formatted(summary));
    }

    private static String color(String selector) {
        String expression = "getComputedStyle(document.querySelector('%s')).color";
        String color = browser.value(expression.formatted(selector)).asString();
        assertThat(color).as("color of %s", selector).startsWith("rgb");
        return color;
    }
}
