package registry.agent.check;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.protobuf.CodedInputStream;
import com.google.protobuf.CodedOutputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Objects;
import org.eclipse.jetty.http.HttpFields;
import org.eclipse.jetty.http.HttpURI;
import org.eclipse.jetty.http.HttpVersion;
import org.eclipse.jetty.http.MetaData;
import registry.common.net.PercentEncoding;
import registry.common.util.ByteArrays;

/**
 * A check that calls {@code grpc.health.v1.Health/Check} on a new connection. It passes if the call succeeds and the
 * status is SERVING, and is critical otherwise. Sources: grpc.io/docs/guides/health-checking and doc/PROTOCOL-HTTP2.md
 * in the gRPC repository.
 *
 * @param grpc {@code host:port} or {@code host:port/service}
 */
record GrpcCheck(String grpc, boolean grpcUseTls) implements Check {
    private static final String CONTENT_TYPE = "application/grpc";

    /** The size of the prefix before each message: a compression flag (1 byte) and the length (4 bytes). */
    private static final int MESSAGE_PREFIX_BYTES = 5;

    /** The largest value of {@code grpc-timeout}, which has at most eight digits. */
    private static final long MAX_TIMEOUT_MILLIS = 99_999_999;

    private static final int SERVICE_FIELD = 1;

    /** The protobuf tag of the response's status: field 1, varint. */
    private static final int STATUS_TAG = 1 << 3;

    private static final int SERVING = 1;

    /** The names of the gRPC status codes as Consul prints them, indexed by code. */
    private static final List<String> CODE_NAMES =
            List.of(("OK Canceled Unknown InvalidArgument DeadlineExceeded NotFound AlreadyExists"
                            + " PermissionDenied ResourceExhausted FailedPrecondition Aborted"
                            + " OutOfRange Unimplemented Internal Unavailable DataLoss Unauthenticated")
                    .split(" "));

    @Override
    public CheckResult run(Context context) throws InterruptedException {
        try (var connection = Http2Connection.connect(address(), grpcUseTls, context)) {
            Http2Connection.Response response = connection.call(requestHeaders(context), requestBody());
            requireSuccess(response);
            int status = servingStatus(response.body());
            return status == SERVING
                    ? CheckResult.passing("gRPC check " + grpc + ": success")
                    : CheckResult.critical("gRPC " + grpc + " serving status: " + name(status));
        } catch (IOException e) {
            return CheckResult.critical("gRPC check " + grpc + " failed: " + Http2Connection.reason(e));
        }
    }

    private String address() {
        return grpc.split("/", 2)[0];
    }

    private String service() {
        int slash = grpc.indexOf('/');
        return slash < 0 ? "" : grpc.substring(slash + 1);
    }

    private static String name(int status) {
        return switch (status) {
            case 2 -> "NOT_SERVING";
            case 3 -> "SERVICE_UNKNOWN";
            default -> "UNKNOWN";
        };
    }

    /** Returns the {@code :authority} that Go's gRPC client sends. A reverse proxy routes by this value. */
    private String authority(Context context) {
        if (grpcUseTls && !context.tls().serverName().isEmpty()) {
            return context.tls().serverName();
        }
        return address().startsWith(":") ? "localhost" + address() : address();
    }

    private MetaData.Request requestHeaders(Context context) {
        // Pass the port as part of the host, so that Jetty does not omit a default port.
        HttpURI uri = HttpURI.build()
                .scheme(grpcUseTls ? "https" : "http")
                .host(authority(context))
                .path("/grpc.health.v1.Health/Check");
        HttpFields fields = HttpFields.build()
                .add("grpc-timeout", Math.clamp(context.timeout().toMillis(), 1, MAX_TIMEOUT_MILLIS) + "m")
                .add("content-type", CONTENT_TYPE)
                .add("te", "trailers")
                .add("user-agent", "Consul Health Check");
        return new MetaData.Request("POST", uri, HttpVersion.HTTP_2, fields);
    }

    private byte[] requestBody() throws IOException {
        var message = new ByteArrayOutputStream();
        if (!service().isEmpty()) {
            CodedOutputStream out = CodedOutputStream.newInstance(message);
            out.writeString(SERVICE_FIELD, service());
            out.flush();
        }
        return ByteArrays.of((byte) 0, message.size(), message.toByteArray());
    }

    /** Throws unless the call ended with the gRPC status OK. */
    private static void requireSuccess(Http2Connection.Response response) throws IOException {
        String code = response.trailers().get("grpc-status");
        if (code == null) {
            String contentType = Objects.toString(response.headers().get("content-type"), "");
            throw new IOException(
                    contentType.startsWith(CONTENT_TYPE)
                            ? "the server ended the call without a grpc-status trailer"
                            : "not a gRPC response: HTTP status %d, content-type \"%s\""
                                    .formatted(response.status(), contentType));
        }
        if (!code.equals("0")) {
            String encoded = Objects.toString(response.trailers().get("grpc-message"), "");
            byte[] message = Objects.requireNonNullElse(PercentEncoding.decode(encoded), encoded.getBytes(UTF_8));
            throw new IOException(
                    "rpc error: code = %s desc = %s".formatted(codeName(code), new String(message, UTF_8)));
        }
    }

    private static String codeName(String code) {
        int number = code.matches("[0-9]{1,2}") ? Integer.parseInt(code) : Integer.MAX_VALUE;
        return number < CODE_NAMES.size() ? CODE_NAMES.get(number) : "Code(" + code + ")";
    }

    /** Returns the status in a {@code HealthCheckResponse}, or 0 (UNKNOWN) if the field is absent. */
    private static int servingStatus(byte[] body) throws IOException {
        int length = body.length - MESSAGE_PREFIX_BYTES;
        if (length < 0 || body[0] != 0 || ByteBuffer.wrap(body).getInt(1) != length) {
            throw new IOException("the response does not contain exactly one uncompressed message");
        }
        CodedInputStream in = CodedInputStream.newInstance(body, MESSAGE_PREFIX_BYTES, length);
        int status = 0;
        for (int tag = in.readTag(); tag != 0; tag = in.readTag()) {
            if (tag == STATUS_TAG) {
                status = in.readEnum();
            } else {
                in.skipField(tag);
            }
        }
        return status;
    }
}
