import assert from 'node:assert/strict';
import {test} from 'node:test';
import {matches, metaTerms, selectsStatus, withStatus} from '#ui/lib/search.js';

const ROW = {
    text: ['Web-1', [['blue'], metaTerms({zone: 'a', rack: ''})], undefined, false],
    labels: '0 of 1 instances passing',
    is: 'critical',
    tag: ['blue'],
    node: ['app1', null],
};

const assertMatches = (expected, ...searches) =>
    searches.forEach(search => assert.equal(matches(search, ROW), expected, search));

test('matches every word in any text, ignoring case', () => {
    assertMatches(true, '', '  ', 'WEB', 'tag:blue web', 'zone=a', '-green', '-', 'b-1');
});

test('does not match a missing word, an excluded word or a word that spans two terms', () => {
    assertMatches(false, 'web green', 'web -blue', '1blue', 'rack', 'undefined', 'false', 'w.b');
});

test('a plain word matches no qualifier, hidden value or part of a label', () => {
    assertMatches(false, 'node', 'tag', 'is', 'app', 'pass', 'crit');
    assertMatches(true, '-node', 'passing', 'critical');
});

test('a qualifier matches the start of its values', () => {
    assertMatches(true, 'node:app', 'tag:bl', 'is:critical', 'is:down', '-is:degraded');
    assertMatches(false, 'node:pp1', 'tag:web', 'is:passing', '-node:app1');
});

test('withStatus keeps the other words', () => {
    assert.equal(withStatus('billing is:warning -db', 'critical'), 'billing -db is:critical');
    assert.equal(withStatus('is:down billing'), 'billing');
});

test('selectsStatus knows the aliases of a status', () => {
    assert.ok(selectsStatus('web is:down', 'critical') && selectsStatus('web'));
    assert.ok(!selectsStatus('-is:down', 'critical') && !selectsStatus('is:down'));
});

test('null metadata has no terms', () => {
    assert.deepEqual(metaTerms(null), []);
});
