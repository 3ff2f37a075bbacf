package example;

import com.ecwid.consul.v1.ConsulClient;
import com.ecwid.consul.v1.QueryParams;
import com.ecwid.consul.v1.Response;
import com.ecwid.consul.v1.kv.model.GetValue;

/** A cache of one key, which blocking queries keep up to date. */
abstract class KeyWatcher {
    private static final int WAIT_SECONDS = 1;

    private final ConsulClient consul;
    private final String key;
    long index;
    GetValue entry;

    KeyWatcher(ConsulClient consul, String key) {
        this.consul = consul;
        this.key = key;
    }

    /** Runs one blocking query, and returns the cached value afterward. */
    String poll() {
        onResponse(consul.getKVValue(key, new QueryParams(WAIT_SECONDS, index)));
        return entry == null ? null : entry.getDecodedValue();
    }

    abstract void onResponse(Response<GetValue> response);

    static final class Faulty extends KeyWatcher {
        Faulty(ConsulClient consul, String key) {
            super(consul, key);
        }

        @Override
        void onResponse(Response<GetValue> response) {
            // BUG: assumes that a lower index means an outdated response.
            if (response.getConsulIndex() > index) {
                entry = response.getValue();
                index = response.getConsulIndex();
            }
        }
    }

    static final class Corrected extends KeyWatcher {
        Corrected(ConsulClient consul, String key) {
            super(consul, key);
        }

        @Override
        void onResponse(Response<GetValue> response) {
            entry = response.getValue();
            index = response.getConsulIndex() < index ? 0 : response.getConsulIndex();
        }
    }
}
