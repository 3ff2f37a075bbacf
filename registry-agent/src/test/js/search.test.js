import assert from 'node:assert/strict';
import {test} from 'node:test';
import {matches, metaTerms, tagTerms} from '#ui/lib/search.js';

const TERMS = ['Web-1', [tagTerms(['blue']), metaTerms({zone: 'a', rack: ''})], undefined];

test('matches every word in any term, ignoring case', () => {
    for (const search of ['', '  ', 'WEB', 'tag:blue web', 'zone=a', '-green', '-', 'b-1']) {
        assert.equal(matches(search, ...TERMS), true, search);
    }
});

test('does not match a missing word, an excluded word or a word that spans two terms', () => {
    for (const search of ['web green', 'web -blue', '1tag', 'rack', 'undefined', 'w.b']) {
        assert.equal(matches(search, ...TERMS), false, search);
    }
});

test('null tags and metadata have no terms', () => {
    assert.deepEqual([...tagTerms(null), ...metaTerms(null)], []);
});
