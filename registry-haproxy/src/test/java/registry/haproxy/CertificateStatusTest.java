package registry.haproxy;

import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.awaitWakeUp;

import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

@Tag("verify")
final class CertificateStatusTest extends ControllerFixture {
    @Test
    void stopsReportingExpiryOnceHaproxyHasLoadedRenewedCertificate() throws Exception {
        Path certificate = directory.resolve("own.pem");
        TestCertificate.write(certificate, directory.resolve("ca.pem"), 1);
        Path renewed = Files.createDirectory(directory.resolve("renewed")).resolve("own.pem");
        TestCertificate.write(renewed, renewed.resolveSibling("ca.pem"));
        String service = web("tls: {certificate: own.pem}");
        start(service);
        await().until(() -> !controller.report().path("expiringCertificates").isEmpty());

        Files.move(renewed, certificate, StandardCopyOption.REPLACE_EXISTING);
        controller.updateConfig(config(service));

        awaitWakeUp()
                .until(() -> controller.report().path("expiringCertificates").isEmpty());
    }
}
