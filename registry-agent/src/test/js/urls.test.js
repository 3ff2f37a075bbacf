import './browser-globals.js';
import assert from 'node:assert/strict';
import {test} from 'node:test';
import {absoluteUrl, url} from '#ui/lib/api.js';
import {kvCommand, whyNotAddressable} from '#ui/lib/kv.js';
import {confirmNavigation, currentRoute, instanceHref, keyHref} from '#ui/lib/router.js';
import {hostileText, times} from './random.js';

function routeOf(hash) {
    globalThis.location.hash = hash;
    confirmNavigation();
    return currentRoute();
}

test('url encodes its values, even a lone surrogate', () => {
    assert.equal(url`/v1/kv/${'a/b?c#'}?x=${'&\ud800'}`, '/v1/kv/a%2Fb%3Fc%23?x=%26%EF%BF%BD');
});

test('absoluteUrl keeps the prefix of a reverse proxy and adds the selected datacenter', () => {
    const base = 'https://proxy.example/registry';
    assert.equal(absoluteUrl('/v1/kv/a').href, `${base}/v1/kv/a?dc=dc2`);
    assert.equal(absoluteUrl('/v1/kv/a?raw').href, `${base}/v1/kv/a?raw&dc=dc2`);
});

test('absoluteUrl keeps a name that a browser would resolve', () => {
    for (const name of ['.', '..', '...', '.a', 'a/..']) {
        const {pathname} = absoluteUrl(url`/v1/kv/${name}?raw`);
        assert.equal(decodeURIComponent(pathname), `/registry/v1/kv/${name}`);
    }
});

test('kvCommand is empty only if the CLI cannot address the key', () => {
    for (const key of ['', '/', '/a', 'a//', '.', '../a', 'a/./', 'a/..', 'a\tb', 'a\u00a0b']) {
        assert.equal(kvCommand('delete -recurse', key), '', key);
    }
    for (const key of ['a', 'a/', 'a/b', '.a/..b/c../...', 'a b', 'ü名😀']) {
        assert.notEqual(kvCommand('delete -recurse', key), '', key);
    }
});

test('a link preserves any names and search text', () => {
    for (const [search, ...names] of times(500, () => times(4, hostileText))) {
        const route = routeOf(instanceHref(...names) + url`?q=${search}`);
        assert.deepEqual([route.section, route.params, route.search], ['services', names, search]);
        assert.deepEqual(routeOf(keyHref(search)).params, [search]);
    }
});

test('a folder ends with a slash, so that it does not match its siblings', () => {
    const prefixes = ['#/kv/a/web', '#/kv/a%2Fweb%2F', '#/kv/'].map(hash => routeOf(hash).params);
    assert.deepEqual(prefixes, [['a/web/'], ['a/web/'], ['']]);
});

test('whyNotAddressable names the cause, and accepts any script', () => {
    for (const key of ['a//b', '../up', 'a/.']) {
        assert.match(whyNotAddressable(key), /part of its path/, key);
    }
    for (const key of ['設定\u3000本番', 'a\u00a0b', 'a\u200cb']) {
        assert.match(whyNotAddressable(key), /special character/, key);
    }
    assert.equal(whyNotAddressable('設定 本番/.a/'), '');
});

test('a list ignores a trailing slash', () => {
    assert.deepEqual(routeOf('#/services/').params, []);
});

test('a typed key needs no encoding', () => {
    assert.deepEqual(routeOf('#/key/a//b/100%').params, ['a//b/100%']);
});
