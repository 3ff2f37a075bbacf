package registry.agent.autojoin;

import java.net.URI;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.util.List;
import java.util.Optional;
import software.amazon.awssdk.http.ContentStreamProvider;
import software.amazon.awssdk.http.SdkHttpMethod;
import software.amazon.awssdk.http.SdkHttpRequest;
import software.amazon.awssdk.http.auth.aws.signer.AwsV4HttpSigner;
import software.amazon.awssdk.http.auth.spi.signer.SignRequest;
import software.amazon.awssdk.identity.spi.AwsCredentialsIdentity;
import software.amazon.awssdk.identity.spi.AwsSessionCredentialsIdentity;

/** An AWS access key, which signs requests to EC2 with Signature Version 4. */
record AwsCredentials(String keyId, String secretKey, Optional<String> sessionToken) {
    /** Returns the credentials, or empty unless both parts of the key are present. */
    static Optional<AwsCredentials> of(
            Optional<String> keyId, Optional<String> secretKey, Optional<String> sessionToken) {
        return keyId.flatMap(id -> secretKey.map(key -> new AwsCredentials(id, key, sessionToken)));
    }

    List<String> secrets() {
        return List.of(keyId, secretKey, sessionToken.orElse(""));
    }

    HttpRequest.Builder signedPost(URI endpoint, String region, String form) {
        AwsCredentialsIdentity identity = sessionToken.isPresent()
                ? AwsSessionCredentialsIdentity.create(keyId, secretKey, sessionToken.get())
                : AwsCredentialsIdentity.create(keyId, secretKey);
        SdkHttpRequest unsigned = SdkHttpRequest.builder()
                .method(SdkHttpMethod.POST)
                .uri(endpoint)
                .putHeader("Content-Type", "application/x-www-form-urlencoded; charset=utf-8")
                .build();
        var input = SignRequest.builder(identity)
                .request(unsigned)
                .payload(ContentStreamProvider.fromUtf8String(form))
                .putProperty(AwsV4HttpSigner.SERVICE_SIGNING_NAME, "ec2")
                .putProperty(AwsV4HttpSigner.REGION_NAME, region)
                .build();
        SdkHttpRequest signed = AwsV4HttpSigner.create().sign(input).request();
        var request = HttpRequest.newBuilder(endpoint).POST(BodyPublishers.ofString(form));
        signed.forEachHeader((name, values) -> {
            // The JDK's client sets this header itself.
            if (!name.equalsIgnoreCase("Host")) {
                request.header(name, values.getFirst());
            }
        });
        return request;
    }

    @Override
    public String toString() {
        return LookupErrors.HIDDEN;
    }
}
