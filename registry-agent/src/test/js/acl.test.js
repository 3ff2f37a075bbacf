import './browser-globals.js';
import assert from 'node:assert/strict';
import {test} from 'node:test';
import {grantsOf} from '#ui/components/acl-grants.js';
import {grantsTo, mergeDraft, POLICY, ROLE, TOKEN} from '#ui/lib/acl.js';

const [A, B, C] = ['a', 'b', 'c'].map(ID => ({ID, Name: ID}));
const BASE = {Description: 'web', Local: true, Policies: [A, B], Roles: null};

const merge = (stored, edits, Policies = [A, B, C]) =>
    mergeDraft(stored, {base: BASE, edits}, {Policies, Roles: [A]});

test('reordered items and empty values are not edits', () => {
    assert.deepEqual(merge(BASE, {Policies: [B, A], Roles: [], Rules: ''}).edited, []);
});

test('changed, added and cleared values are edits', () => {
    const edits = [
        {Description: 'web '},
        {Description: ''},
        {Local: false},
        {Policies: [A]},
        {ServiceIdentities: [{}]},
        {Roles: [A]},
    ];
    for (const edit of edits) {
        assert.deepEqual(
            merge(BASE, edit),
            {merged: {...BASE, ...edit}, edited: Object.keys(edit), conflicts: []},
        );
    }
});

test('a draft keeps concurrent changes to other fields, and unknown fields', () => {
    const stored = {...BASE, Policies: [], Unknown: 1};
    assert.deepEqual(merge(stored, {Description: 'api'}).merged, {...stored, Description: 'api'});
});

test('a concurrent change to an edited field is a conflict, unless it is the same change', () => {
    const conflicts = Description => merge({...BASE, Description}, {Description: 'api'}).conflicts;
    assert.deepEqual(conflicts('other'), ['Description']);
    assert.deepEqual(conflicts('api'), []);
});

test('a deleted or renamed policy is no conflict, and is not saved as it was', () => {
    const renamed = {...B, Name: 'renamed'};
    const result = merge({...BASE, Policies: [renamed]}, {Policies: [A, B, C]}, [renamed, C]);
    assert.deepEqual([result.merged.Policies, result.conflicts], [[renamed, C], []]);
});

test('grantsTo follows the roles of a token', () => {
    const token = {AccessorID: 't', Roles: [A]};
    const roles = [{...A, Policies: [B]}, {...B, Policies: [C]}];
    const grants = [[TOKEN, 't'], [ROLE, 'a'], [POLICY, 'b'], [ROLE, 'b'], [POLICY, 'c']]
        .map(([kind, id]) => grantsTo(token, kind, id, roles));
    assert.deepEqual(grants, [true, true, true, false, false]);
});

test('grantsOf lists every source of permissions, including inherited ones', () => {
    const token = {
        Roles: [{ID: 'r1', Name: 'ops'}, {ID: 'r2', Name: 'hidden'}],
        Policies: [{Name: 'kv'}],
        ServiceIdentities: [{ServiceName: 'web', Datacenters: ['dc1', 'dc2']}],
        NodeIdentities: [{NodeName: 'n1', Datacenter: 'dc1'}],
        TemplatedPolicies: [{TemplateName: 'builtin/service', TemplateVariables: {name: 'api'}}],
    };
    assert.deepEqual(grantsOf(token, [{ID: 'r1', Name: 'ops', Policies: [{Name: 'admin'}]}]), [
        ['Role', 'ops (admin)'],
        ['Role', 'hidden'],
        ['Policy', 'kv'],
        ['Service identity', 'web in dc1, dc2'],
        ['Node identity', 'n1 in dc1'],
        ['Templated policy', 'builtin/service api'],
    ]);
});
