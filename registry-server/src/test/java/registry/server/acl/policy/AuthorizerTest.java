package registry.server.acl.policy;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;

import org.junit.jupiter.api.Test;

final class AuthorizerTest {
    @Test
    void rightsReadAsInConsulsErrors() {
        assertThat(Right.write(Resource.KEY, "app/x")).hasToString("'key:write' on \"app/x\"");
        assertThat(Right.read(Resource.OPERATOR, "")).hasToString("'operator:read'");
    }

    @Test
    void everythingIsAllowedWhileAccessControlIsOff() {
        assertThatCode(() -> Authorizer.ALLOW_ALL.require(Right.write(Resource.ACL, "")))
                .doesNotThrowAnyException();
    }
}
