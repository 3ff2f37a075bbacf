package registry.it.guides;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.it.fixture.Launcher;
import registry.it.guides.TutorialShell.Step;
import registry.testsupport.RequiresPrograms;

/**
 * Types the blocks of docs/getting-started/three-hosts.md, unchanged, into the shells of three connected sandboxes. The
 * sandboxes have no package manager and no systemd, so shell functions stand in for {@code apt} and {@code systemctl},
 * and the agents run as root.
 */
@RequiresPrograms({"curl", "haproxy", "jq", "python3"})
final class ThreeHostTutorialIT {
    private static final Pattern GOSSIP_KEY = Pattern.compile("[\\w+/]{43}=");
    private static final String FAILURE = "--command failed--";

    /** Prepares the host with the number {@code $n}. {@code $dist} is the unpacked distribution. */
    private static final String HOST = """
            hostname web$n
            hostname >/etc/hostname
            ip address flush dev eth0
            ip address add 10.0.0.$n/24 dev lan
            ip link set lan up
            mkdir -p /etc/haproxy /etc/consul.d
            for dir in /run /srv /var/lib /etc/haproxy /etc/consul.d; do mount -t tmpfs -o mode=755 none $dir; done
            apt() {
                id haproxy || useradd --system --user-group haproxy
                install -d -o haproxy -g haproxy -m 2775 /run/haproxy
                printf 'global\\n stats socket /run/haproxy/admin.sock level admin\\n' >/etc/haproxy/haproxy.cfg
                haproxy -W -db -f /etc/haproxy/haproxy.cfg -S /run/haproxy-master.sock >haproxy.log 2>&1 &
                cp "$dist/etc/registry-haproxy.yaml" /etc
            }
            systemctl() {
                case $* in
                'enable --now registry') registry agent -config-dir /etc/consul.d >agent.log 2>&1 & ;;
                'enable --now registry-haproxy') registry-haproxy run >registry-haproxy.log 2>&1 & ;;
                'reload registry') until registry reload; do sleep 0.2; done ;;
                *) false ;;
                esac
            }
            """;

    /** The classic service definition, whose check passes on any response, and the application that it checks. */
    private static final String CLASSIC_SERVICE = """
            python3 -m http.server 80 --directory /srv/demo >/dev/null 2>&1 &
            cat >/etc/consul.d/web.json <<'END'
            {
              "service": {
                "name": "web-frontend",
                "tags": ["rails"],
                "port": 80,
                "check": {
                  "script": "curl localhost:80 >/dev/null 2>&1",
                  "interval": "10s"
                }
              }
            }
            END
            systemctl reload registry
            """;

    /** The classic way to update HAProxy from Consul. The stand-in for {@code service} records the reloaded file. */
    private static final String WATCH = """
            cat >/usr/local/bin/update_haproxy.sh <<'END'
            #!/bin/bash
            NODES=$(curl -s http://127.0.0.1:8500/v1/catalog/service/web-frontend | jq -r '.[].Address')
            echo "backend web-cluster" > /etc/haproxy/haproxy_backend.cfg
            for ip in $NODES; do
                echo "    server $ip $ip:80 check" >> /etc/haproxy/haproxy_backend.cfg
            done
            service haproxy reload
            END
            printf '#!/bin/sh\\ncp /etc/haproxy/haproxy_backend.cfg /run/reloaded\\n' >/usr/local/bin/service
            chmod +x /usr/local/bin/update_haproxy.sh /usr/local/bin/service
            ln -sf "$dist/bin/registry" /usr/local/bin/consul
            PATH=/usr/local/bin:$PATH
            consul watch -type=service -service=web-frontend /usr/local/bin/update_haproxy.sh >watch.log 2>&1 &
            """;

    @TempDir
    private Path directory;

    private final Map<String, TutorialShell> hosts = new HashMap<>();
    private String gossipKey = "";

    @AfterEach
    void closeHosts() {
        hosts.values().forEach(TutorialShell::close);
    }

    @Test
    void everyStepWorksAndWatchScriptFollowsTheService() throws Exception {
        createHosts();
        List<Step> steps = Step.allOf("three-hosts.md");
        assertThat(steps).hasSizeGreaterThan(10).noneMatch(step -> step.hosts().isEmpty());
        for (Step step : steps) {
            for (String name : step.hosts()) {
                follow(host(name), step);
            }
        }

        run(host("web1"), WATCH);
        awaitReloadWith("""
                backend web-cluster
                    server 10.0.0.1 10.0.0.1:80 check
                    server 10.0.0.2 10.0.0.2:80 check
                    server 10.0.0.3 10.0.0.3:80 check
                """);
        run(host("web2"), "rm /etc/consul.d/web.json; systemctl reload registry\n");
        awaitReloadWith("""
                backend web-cluster
                    server 10.0.0.1 10.0.0.1:80 check
                    server 10.0.0.3 10.0.0.3:80 check
                """);

        run(host("web2"), CLASSIC_SERVICE);
        String passing = "curl -s '127.0.0.1:8500/v1/health/service/web-frontend?passing' | jq length\n";
        host("web1").verify(Step.until(passing, "3\n"));
    }

    /** Creates the hosts. The interface {@code lan} is a bridge on the first, and a link to it on the others. */
    private void createHosts() throws IOException {
        for (int number = 1; number <= 3; number++) {
            var shell = new TutorialShell(directory);
            hosts.put("web" + number, shell);
            run(shell, "n=%d dist=%s; mkdir web$n; cd web$n\n".formatted(number, Launcher.home()));
            String link = number == 1
                    ? "ip link add lan type bridge\n"
                    : "ip link add port%1$d up master lan type veth peer name lan netns %2$d\n"
                            .formatted(number, shell.process().pid());
            run(host("web1"), link);
            run(shell, HOST);
        }
    }

    /** Runs a step. If the page shows no output, its commands only have to succeed. */
    private void follow(TutorialShell shell, Step step) throws IOException {
        if (!step.output().isEmpty()) {
            shell.verify(step);
        } else if (step.commands().contains("-encrypt=-")) {
            run(shell, "{ %s} <<<%s || false\n".formatted(step.commands(), gossipKey));
        } else {
            Matcher key = GOSSIP_KEY.matcher(run(shell, step.commands()));
            if (key.find()) {
                gossipKey = key.group();
            }
        }
    }

    private static String run(TutorialShell shell, String commands) throws IOException {
        String output = shell.type("trap 'echo %s' ERR\n%strap - ERR\n".formatted(FAILURE, commands));
        assertThat(output).as(commands).doesNotContain(FAILURE);
        return output;
    }

    private void awaitReloadWith(String backend) throws IOException {
        host("web1").verify(Step.until("cat /run/reloaded\n", backend));
    }

    private TutorialShell host(String name) {
        return Objects.requireNonNull(hosts.get(name), name);
    }
}
