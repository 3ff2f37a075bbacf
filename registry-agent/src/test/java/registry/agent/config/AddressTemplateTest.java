package registry.agent.config;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.net.InetAddress;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import registry.agent.config.HostDefaults.HostAddress;

class AddressTemplateTest {
    /** A cloud host with a container bridge, two private networks and a public interface. */
    private static final HostDefaults HOST = new HostDefaults(
            "here",
            List.of(
                    Sources.address("lo", "127.0.0.1/8"),
                    Sources.address("lo", "::1/128"),
                    Sources.address("docker0", "172.17.0.1/16"),
                    Sources.address("eth1", "192.168.7.3/24"),
                    Sources.address("eth0", "10.1.2.3/20"),
                    Sources.address("eth0", "fe80::5/64"),
                    Sources.address("eth0", "fd00::5/64"),
                    Sources.address("eth2", "203.0.114.9/24"),
                    Sources.address("eth2", "2a00::9/64")));

    @ParameterizedTest
    @CsvSource(
            delimiter = '=',
            quoteCharacter = '~',
            value = {
                "{{ GetPrivateIP }} = 10.1.2.3",
                "{{GetPrivateIP}}:8301 = 10.1.2.3:8301",
                "{{- GetPrivateIP -}} = 10.1.2.3",
                "{{ GetPrivateIPs }} = 10.1.2.3 fd00::5 172.17.0.1 192.168.7.3",
                "{{ GetPublicIP }} = 203.0.114.9",
                "{{ GetInterfaceIP \"eth1\" }} = 192.168.7.3",
                "{{ GetInterfaceIP `eth1` }} = 192.168.7.3",
                "{{ GetInterfaceIP `^(ens|eth)` }} = 10.1.2.3",
                "{{ GetInterfaceIPs `eth[12]` }} = 192.168.7.3 203.0.114.9 2a00::9",
                "{{ GetInterfaceIPs \"eth0\" }} = 10.1.2.3 fd00::5",
                "{{ GetAllInterfaces | include \"network\" \"192.168.0.0/16\" | attr \"address\" }} = 192.168.7.3",
                "{{ GetPrivateInterfaces | include \"network\" \"10.0.0.0/8|192.168.0.0/16\" | join \"address\" \" \" }} = 10.1.2.3 192.168.7.3",
                "{{ GetPrivateInterfaces | include \"network\" \"192.168.0.0/16|10.0.0.0/8\" | attr \"address\" }} = 192.168.7.3",
                "{{ GetPrivateInterfaces | include \"rfc\" \"4193|1918\" | attr \"address\" }} = fd00::5",
                "{{ GetPrivateInterfaces | exclude \"type\" \"ipv6\" | exclude \"name\" \"docker.*\" | join \"address\" \" \" }} = 10.1.2.3 192.168.7.3",
                "{{ GetAllInterfaces | include \"name\" \"^eth\" | include \"flags\" \"forwardable|up\" | attr \"address\" }} = 192.168.7.3",
                "{{ GetAllInterfaces | include \"flags\" \"loopback\" | join \"address\" \" \" }} = 127.0.0.1 ::1",
                "{{ GetDefaultInterfaces | exclude \"type\" \"IPv6\" | attr \"address\" }} = 10.1.2.3",
                "{{ GetAllInterfaces | include \"rfc\" \"1918\" | sort \"-address\" | limit 1 | attr \"address\" }} = 192.168.7.3",
                "{{ GetPrivateInterfaces | sort \"-default,name\" | offset 1 | attr \"name\" }} = eth1",
                "{{ GetAllInterfaces | include \"type\" \"IPv4\" | unique \"name\" | sort \"size,-name\" | join \"name\" \",\" }} = lo,docker0,eth0,eth2,eth1",
                "10.0.0.1 = 10.0.0.1"
            })
    void expandsTemplatesFromDocumentationAndCloudImages(String template, String expected) throws ConfigException {
        assertThat(AddressTemplate.expand("k", template, HOST)).isEqualTo(expected);
    }

    @ParameterizedTest
    @CsvSource({
        "exclude, loopback, 169.254.1.1 10.1.2.3",
        "exclude, loopback|link-local unicast, 10.1.2.3",
        "include, loopback|up, 127.0.0.1 10.9.9.9",
        "include, forwardable|up, 127.0.0.1 10.9.9.9 169.254.1.1 10.1.2.3",
        "include, forwardable, 10.9.9.9 10.1.2.3"
    })
    void combinesFlagsAsConsulDoesOnHostWithVirtualIp(String function, String flags, String expected) {
        var host = new HostDefaults(
                "here",
                List.of(
                        Sources.address("lo", "127.0.0.1/8"),
                        Sources.address("lo", "10.9.9.9/32"),
                        Sources.address("dummy0", "169.254.1.1/32"),
                        Sources.address("eth0", "10.1.2.3/20")));
        String template = "{{ GetAllInterfaces | %s `flags` `%s` | join `address` ` ` }}".formatted(function, flags);

        assertThat(AddressTemplate.expand("k", template, host)).isEqualTo(expected);
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "{{ GetNothing }}",
                "{{ }}",
                "{{ GetAllInterfaces }}",
                "{{ GetInterfaceIP }}",
                "{{ GetInterfaceIP \"eth9\" }}",
                "{{ GetAllInterfaces | include \"network\" \"x\" | attr \"address\" }}",
                "{{ GetAllInterfaces | include \"name\" \"(\" | attr \"address\" }}",
                "{{ GetAllInterfaces | include \"rfc\" \"1\" | attr \"address\" }}",
                "{{ GetAllInterfaces | limit x | attr \"address\" }}",
                "{{ GetAllInterfaces | attr \"address }}",
                "{{ GetAllInterfaces | attr \"port\" }}",
                "{{ GetPrivateIP | attr \"address\" }}",
                "{{ with $x := GetAllInterfaces }}{{ end }}"
            })
    void rejectsInvalidTemplateAndNamesSetting(String template) {
        assertThatThrownBy(() -> AddressTemplate.expand("bind_addr", template, HOST))
                .isInstanceOf(ConfigException.class)
                .hasMessageStartingWith("bind_addr: {{");
    }

    @Test
    void advertisesAddressOfLoopbackInterfaceOnlyIfThereIsNoOther() {
        HostAddress virtualIp = Sources.address("lo", "10.9.9.9/32");
        HostAddress own = Sources.address("eth0", "10.1.2.3/20");
        assertThat(AddressTemplate.reachable(false, new HostDefaults("here", List.of(virtualIp, own))))
                .containsExactly("10.1.2.3");
        assertThat(AddressTemplate.reachable(false, new HostDefaults("here", List.of(virtualIp))))
                .containsExactly("10.9.9.9");
    }

    @Test
    void interfaceWithoutCarrierMatchesTemplateButIsNotAdvertised() {
        var bridge = new HostAddress(
                "docker0", InetAddress.ofLiteral("172.17.0.1"), 16, true, /* hasCarrier= */ false, false);
        var host = new HostDefaults("here", List.of(bridge, Sources.address("eth0", "10.1.2.3/20")));
        assertThat(AddressTemplate.expand("client_addr", "{{ GetPrivateIPs }}", host))
                .isEqualTo("10.1.2.3 172.17.0.1");
        assertThat(AddressTemplate.reachable(false, host)).containsExactly("10.1.2.3");
    }

    @Test
    void listsInterfacesOfLocalHost() throws ConfigException {
        assertThat(HostDefaults.local().addresses())
                .extracting(HostAddress::interfaceName)
                .contains("lo");
    }
}
