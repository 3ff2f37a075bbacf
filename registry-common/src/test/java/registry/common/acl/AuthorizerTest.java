package registry.common.acl;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.List;
import org.junit.jupiter.api.Test;

final class AuthorizerTest {
    @Test
    void formatsPermissionsLikeConsul() {
        assertThat(Permission.write(Resource.KEY, "app/x")).hasToString("'key:write' on \"app/x\"");
        assertThat(Permission.read(Resource.OPERATOR, "")).hasToString("'operator:read'");
    }

    @Test
    void allowsEverythingWhenAclsAreDisabled() {
        assertThatCode(() -> Authorizer.ALLOW_ALL.require(Permission.write(Resource.ACL, "")))
                .doesNotThrowAnyException();
    }

    @Test
    void denialNamesAnObjectOnlyIfTheCallerMayReadIt() {
        Authorizer caller = caller("node \"visible\" { policy = \"read\" }");

        assertThatThrownBy(() -> caller.require(Permission.write(Resource.NODE, "visible"), "id"))
                .hasMessage(
                        "Permission denied: token with AccessorID 'accessor' lacks permission 'node:write' on \"visible\"");
        assertThatThrownBy(() -> caller.require(Permission.write(Resource.NODE, "hidden"), "id"))
                .hasMessageEndingWith("'node:write' on \"id\"");
        assertThatThrownBy(() -> caller.require(Permission.read(Resource.NODE, "hidden")))
                .hasMessageEndingWith("'node:read' on \"hidden\"");
    }

    @Test
    void eitherOfTwoPermissionsSuffices() {
        Authorizer caller = caller("node \"a\" { policy = \"write\" }");
        Permission granted = Permission.write(Resource.NODE, "a");
        Permission missing = Permission.write(Resource.NODE, "b");

        caller.requireEither(granted, missing, "id");
        caller.requireEither(missing, granted, "id");
        assertThatThrownBy(() -> caller.requireEither(missing, missing, "id"))
                .hasMessageStartingWith("Permission denied");
    }

    @Test
    void prefixNeedsThePermissionOnEveryNameAndOnNoOther() {
        Authorizer caller = caller("""
                        key_prefix "a/" { policy = "write" }
                        key "a/b/protected" { policy = "read" }
                        key_prefix "z/" { policy = "read" }
                        """);

        caller.requirePrefix(Permission.write(Resource.KEY, "a/c"));
        assertThatThrownBy(() -> caller.requirePrefix(Permission.write(Resource.KEY, "a/b")))
                .hasMessageStartingWith("Permission denied")
                .hasMessageEndingWith("lacks permission 'key:write' on \"a/b\" for the entire key_prefix");
        assertThat(caller.rules().grantsAnyWithPrefix(Permission.write(Resource.KEY, "")))
                .isTrue();
        assertThat(caller.rules().grantsAnyWithPrefix(Permission.write(Resource.KEY, "z")))
                .isFalse();
        assertThat(caller.rules().isWarnMode()).isFalse();
    }

    @Test
    void tokensWithTheSamePoliciesKeepTheirOwnDefaultPolicy() {
        List<String> policies = List.of("key \"mine\" { policy = \"write\" }");
        var allowing = new Authorizer("a", new ResolvedToken("a", policies, DefaultPolicy.ALLOW, "").rules());
        var denying = new Authorizer("a", new ResolvedToken("a", policies, DefaultPolicy.DENY, "").rules());

        assertThat(allowing.allows(Permission.write(Resource.KEY, "other"))).isTrue();
        assertThat(denying.allows(Permission.write(Resource.KEY, "other"))).isFalse();
        assertThat(denying.allows(Permission.write(Resource.KEY, "mine"))).isTrue();
        assertThat(denying.rules()).isNotEqualTo(allowing.rules());
    }

    private static Authorizer caller(String rules) {
        return new Authorizer("accessor", CompiledPolicy.of(Rule.parse(rules), false));
    }
}
