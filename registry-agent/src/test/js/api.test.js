import './browser-globals.js';
import assert from 'node:assert/strict';
import {test} from 'node:test';
import {setImmediate} from 'node:timers/promises';
import {request} from '#ui/lib/api.js';

const TIMEOUT_MILLIS = 8_000;

const get = () => request('GET', '/v1/kv/a', {token: '', timeoutMillis: TIMEOUT_MILLIS});

/** Downloads a response of one byte after each pause. */
function download(context, pauses) {
    context.mock.timers.enable({apis: ['setTimeout']});
    context.mock.method(globalThis, 'fetch', async (target, {signal}) => new Response(
        ReadableStream.from(async function* () {
            for (const pause of pauses) {
                await setImmediate();
                context.mock.timers.tick(pause);
                signal.throwIfAborted();
                yield Uint8Array.of(0x61);
            }
        }()),
    ));
    return get();
}

test('a download can take longer than the timeout while data arrives', async context => {
    const {text} = await download(context, Array(3).fill(TIMEOUT_MILLIS - 1));
    assert.equal(text, 'aaa');
});

test('a download that stalls times out', async context => {
    await assert.rejects(download(context, [1, TIMEOUT_MILLIS]), /did not respond in time/);
});

test('the error page of a proxy is not shown as the message', async context => {
    const init = {status: 503, headers: {'Content-Type': 'text/html'}};
    context.mock.method(globalThis, 'fetch', async () => new Response('<html>', init));
    await assert.rejects(get(), {status: 503, message: 'The request failed with status 503'});
});
