import './browser-globals.js';
import assert from 'node:assert/strict';
import {test} from 'node:test';
import {grantsOf} from '#ui/components/acl-grants.js';
import {editedFields, withEdits} from '#ui/lib/acl.js';

const BASE = {Description: 'web', Local: true, Policies: [{ID: 'a'}, {ID: 'b'}], Roles: null};

test('reordered items and empty values are not edits', () => {
    const draft = {...BASE, Policies: [{ID: 'b'}, {}, {ID: 'a', Name: ''}], Roles: [], Rules: ''};
    assert.deepEqual(editedFields(BASE, draft), []);
});

test('changed, added and cleared values are edits', () => {
    const edits = [
        {Description: 'web '},
        {Description: ''},
        {Local: false},
        {Policies: [{ID: 'a'}]},
        {Policies: [{ID: 'a'}, {Name: 'b'}]},
        {Roles: [{ID: 'a'}]},
    ];
    for (const edit of edits) {
        assert.deepEqual(editedFields(BASE, {...BASE, ...edit}), Object.keys(edit));
    }
});

test('withEdits keeps concurrent changes to other fields, and unknown fields', () => {
    const current = {...BASE, Policies: [], Unknown: 1};
    assert.deepEqual(
        withEdits(current, BASE, {...BASE, Description: 'api'}),
        {...current, Description: 'api'},
    );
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
