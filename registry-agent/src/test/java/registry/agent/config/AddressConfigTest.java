package registry.agent.config;

import static org.assertj.core.api.Assertions.assertThat;

import java.net.InetSocketAddress;
import java.nio.file.Path;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests how {@link ConfigLoader} determines the bind, advertise, client and join addresses. */
class AddressConfigTest {
    @TempDir
    private Path directory;

    private Sources sources;

    @BeforeEach
    void createSources() {
        sources = new Sources(directory);
    }

    @Test
    void requiresExplicitAddressWithMultiplePrivateAddresses() throws ConfigException {
        sources.host("10.0.0.1/8", "10.0.0.2/8");
        assertThat(sources.loadError())
                .isEqualTo(
                        "Multiple private IPv4 addresses found (10.0.0.1, 10.0.0.2): set bind_addr or advertise_addr");
        assertThat(sources.flags("{\"bind_addr\": \"10.0.0.2\"}")
                        .config()
                        .addresses()
                        .advertise())
                .isEqualTo("10.0.0.2");
    }

    @Test
    void requiresExplicitAddressWithoutPrivateAddress() throws ConfigException {
        sources.host();
        assertThat(sources.loadError()).isEqualTo("No private IPv4 address found: set bind_addr or advertise_addr");
        AgentConfig config = sources.flags("{\"advertise_addr\": \"8.8.8.8\", \"advertise_addr_wan\": \"::1\"}")
                .config();
        assertThat(config.addresses().advertise()).isEqualTo("8.8.8.8");
        sources.flags("{\"tagged_addresses\": {\"lan\": \"1.1.1.1\", \"x\": \"y\"}}");
        assertThat(sources.config().addresses().tagged())
                .containsEntry("lan", "8.8.8.8")
                .containsEntry("x", "y");
        assertThat(config.addresses().tagged()).containsEntry("wan_ipv6", "::1").containsEntry("lan_ipv4", "8.8.8.8");
    }

    @Test
    void normalizesIpv6Address() throws ConfigException {
        sources.flags("{\"advertise_addr\": \"[FD00:0::1]\"}");
        assertThat(sources.config().addresses().advertise()).isEqualTo("fd00::1");
    }

    @Test
    void acceptsMultipleClientAddresses() throws ConfigException {
        sources.flags("{\"client_addr\": \"127.0.0.1 [::1]\"}");
        assertThat(sources.config().http().addresses()).containsExactly("127.0.0.1", "::1");
        sources.flags("{\"addresses\": {\"http\": \"0.0.0.0\"}}");
        assertThat(sources.config().http().addresses()).containsExactly("0.0.0.0");
        assertThat(sources.config().dns().addresses()).containsExactly("127.0.0.1", "::1");
    }

    @ParameterizedTest
    @CsvSource({
        "10.1.2.3, true",
        "172.16.0.1, true",
        "172.32.0.1, false",
        "192.168.1.1, true",
        "100.64.0.1, true",
        "100.128.0.1, false",
        "192.0.2.2, true",
        "8.8.8.8, false",
        "127.0.0.2, false",
        "169.254.1.1, false"
    })
    void advertisesOnlyPrivateIpv4AddressByDefault(String address, boolean isPrivate) throws ConfigException {
        sources.host(address);
        if (isPrivate) {
            assertThat(sources.config().addresses().advertise()).isEqualTo(address);
        } else {
            assertThat(sources.loadError()).startsWith("No private IPv4 address found:");
        }
    }

    @Test
    void ipv6OnlyHostAdvertisesPublicAddress() throws ConfigException {
        sources.flags("{\"bind_addr\": \"[::]\"}").host("fe80::1/64", "2a00::7/64");
        assertThat(sources.config().addresses().bind()).isEqualTo("::");
        assertThat(sources.config().addresses().advertise()).isEqualTo("2a00::7");
        assertThat(sources.config().addresses().tagged()).containsEntry("lan_ipv6", "2a00::7");
        sources.host("2a00::7/64", "2a00::8/64");
        assertThat(sources.loadError()).startsWith("Multiple public IPv6 addresses found (2a00::7, 2a00::8):");
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "advertise_addr_wan = %s",
                "advertise_addr_ipv4 = %s",
                "advertise_addr_ipv6 = %s",
                "advertise_addr_wan_ipv4 = %s",
                "advertise_addr_wan_ipv6 = %s",
                "retry_join = [%s]",
                "retry_join_wan = [%s]",
                "recursors = [%s]"
            })
    void leavesOptionalAddressUnsetIfTemplateMatchesNothing(String setting) {
        sources.host("10.0.0.1/24").file("a.hcl", "server = true");
        AgentConfig unset = sources.config();

        sources.file("b.hcl", setting.formatted("\"{{ GetInterfaceIP `vpn0` }}\""));

        assertThat(sources.config()).usingRecursiveComparison().isEqualTo(unset);
        assertThat(sources.load().warnings())
                .containsOnlyOnce(
                        setting.split(" ", -1)[0]
                                + ": {{ GetInterfaceIP `vpn0` }}: no address of this host matches the template, so it has no effect");
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "bind_addr = %s",
                "advertise_addr = %s",
                "client_addr = %s",
                "serf_lan = %s",
                "addresses { http = %s }"
            })
    void rejectsRequiredAddressIfTemplateMatchesNothing(String setting) {
        sources.host("10.0.0.1/24").file("a.hcl", setting.formatted("\"{{ GetInterfaceIP `vpn0` }}\""));

        assertThat(sources.loadError()).endsWith("no address of this host matches the template");
    }

    @Test
    void expandsAddressTemplates() throws ConfigException {
        sources.host("10.0.0.1/24", "10.9.0.1/24", "8.8.8.8/24").file("a.hcl", """
                        bind_addr = "{{ GetPrivateIP }}"
                        advertise_addr = "{{ GetPublicIP }}"
                        advertise_addr_wan = "{{ GetInterfaceIP \\"eth1\\" }}"
                        client_addr = "127.0.0.1 {{ GetPrivateInterfaces | join \\"address\\" \\" \\" }}"
                        addresses { dns = "{{ GetInterfaceIP `eth1` }}" }
                        serf_lan = "{{ GetPrivateIP }}"
                        recursors = ["{{ GetInterfaceIP `eth1` }}", "10.9.0.1"]
                        retry_join = ["{{ GetPrivateIPs }}"]
                        """);
        AgentConfig config = sources.config();
        assertThat(config.addresses().bind()).isEqualTo("10.0.0.1");
        assertThat(config.addresses().serfLan()).isEqualTo("10.0.0.1");
        assertThat(config.addresses().advertise()).isEqualTo("8.8.8.8");
        assertThat(config.addresses().tagged()).containsEntry("wan", "10.9.0.1");
        assertThat(config.http().addresses()).containsExactly("127.0.0.1", "10.0.0.1", "10.9.0.1");
        assertThat(config.dns().addresses()).containsExactly("10.9.0.1");
        assertThat(config.dns().recursion().servers()).containsExactly(new InetSocketAddress("10.9.0.1", 53));
        assertThat(config.gossip().retryJoin()).containsExactly("10.0.0.1", "10.9.0.1");
    }

    @ParameterizedTest
    @ValueSource(strings = {"0.0.0.0", "{{ GetPrivateIP }}"})
    void reloadKeepsNameAndAddressesAfterHostHasChanged(String bind) {
        LoadedConfig running = sources.host("10.0.0.1/24")
                .file("a.hcl", "bind_addr = \"%s\" advertise_addr_wan = \"{{ GetPublicIP }}\"".formatted(bind))
                .load();
        sources.hostName("renamed").host("10.0.0.2/24", "8.8.8.8/24");

        AgentConfig reloaded = sources.reload(running).config();

        assertThat(reloaded.catalogNode("id")).isEqualTo(running.config().catalogNode("id"));
        assertThat(reloaded.addresses()).isEqualTo(running.config().addresses());
    }

    @Test
    void reloadedFilesCanReferToNewInterface() {
        LoadedConfig running = sources.host("10.0.0.1/24").file("a.hcl", "").load();
        sources.host("10.0.0.1/24", "10.9.0.1/24").write("a.hcl", """
                        bind_addr = "{{ GetInterfaceIP `eth1` }}"
                        recursors = ["{{ GetInterfaceIP `eth1` }}"]
                        """);

        LoadedConfig next = sources.reload(running);

        assertThat(running.changesRequiringRestart(next)).containsExactly("bind_addr");
        assertThat(next.config().addresses().advertise()).isEqualTo("10.0.0.1");
        assertThat(next.config().dns().recursion().servers()).containsExactly(new InetSocketAddress("10.9.0.1", 53));
    }

    @Test
    void separatesCloudAutoJoinEntriesAndSkipsUnusableOnes() throws ConfigException {
        sources.file("a.json", """
                {"retry_join": ["provider=aws tag_key=a secret_access_key=hush", "10.0.0.2",
                                "provider=azure secret_access_key=hush", "exec=list provider=x {{.IP}}"],
                 "start_join": ["exec=list"]}
                """);
        AgentConfig.Gossip gossip = sources.config().gossip();
        assertThat(gossip.retryJoin()).containsExactly("10.0.0.2");
        assertThat(gossip.startJoin()).isEmpty();
        assertThat(gossip.autoJoin()).hasToString("[provider=aws tag_key=a, exec=list]");
        assertThat(sources.warnings())
                .containsExactly(
                        "start_join[0]: cloud auto-join entry is skipped: move provider= and exec= entries to retry_join",
                        "retry_join[2]: cloud auto-join entry is skipped: found provider \"azure\", expected aws or gce. "
                                + "Correct the entry, or use exec= with a command that prints the addresses");
    }

    @Test
    void warnsWhenClientAddressIsEmpty() throws ConfigException {
        sources.flags("{\"client_addr\": \"\", \"addresses\": {\"dns\": \"127.0.0.1\"}}");
        assertThat(sources.config().http().addresses()).isEmpty();
        assertThat(sources.config().dns().addresses()).containsExactly("127.0.0.1");
        assertThat(sources.warnings()).containsExactly("client_addr is empty: http will not listen on any address");
    }
}
