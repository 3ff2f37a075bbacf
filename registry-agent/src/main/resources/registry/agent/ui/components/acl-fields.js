// The form fields of tokens, policies and roles. Each component gets the object as `draft` and
// its saved version as `stored`, and calls `update` with the fields that the user changes.
import {useState} from '../vendor/preact.js';
import {POLICY, ROLE} from '../lib/acl.js';
import {checkDatacenters, datacentersIn, whyInvalidLifetime} from '../lib/acl-validation.js';
import {config} from '../lib/config.js';
import {describeLineEndings, whyNotEditable, withLineEndingsOf} from '../lib/encoding.js';
import {html} from '../lib/html.js';
import {matches} from '../lib/search.js';
import {query} from '../lib/store.js';
import {CodeInput, Field, ListInput, TextInput} from './form.js';
import {DATACENTERS} from './layout.js';
import {Name} from './text.js';

export const TEMPLATES = '/v1/acl/templated-policies';

/** The maximum number of policies or roles that are listed without a filter field. */
const MAX_UNFILTERED_OPTIONS = 10;

/** Reading a service also takes permission to read the nodes of its instances. */
const EXAMPLE_RULES = `service "web" {
  policy = "write"
}
node_prefix "" {
  policy = "read"
}`;

const NameField = ({draft, update}) => html`
    <${Field} label="Name" hint="Letters, digits, hyphens and underscores.">
        <${TextInput} name="name" required value=${draft.Name} onChange=${Name => update({Name})}/>
    <//>`;

function DescriptionField({draft, update}) {
    const hasLineBreak = /[\r\n]/.test(draft.Description);
    return html`
        <${Field} label="Description"
            hint=${hasLineBreak && 'Read-only: this field cannot keep a line break.'}>
            <${TextInput} name="description" readonly=${hasLineBreak} value=${draft.Description}
                onChange=${Description => update({Description})}/>
        <//>`;
}

const checkNames = (names, stored) =>
    checkDatacenters(names, datacentersIn(stored), query(DATACENTERS).data);

const FieldWarning = ({text}) => text && html`<p class="field-warning">${text}</p>`;

function DatacentersField({draft, stored, update, hint}) {
    const {problem, warning} = checkNames(draft.Datacenters ?? [], stored);
    return html`
        <${Field} label="Datacenters" hint=${hint}>
            <${ListInput} name="datacenters" placeholder="All datacenters" problem=${problem}
                value=${draft.Datacenters} onChange=${Datacenters => update({Datacenters})}/>
        <//>
        <${FieldWarning} text=${problem || warning}/>`;
}

export function PolicyFields({draft, stored, update, isBuiltIn}) {
    const rules = draft.Rules ?? '';
    const readOnlyReason = isBuiltIn
        ? 'The rules of a built-in policy cannot be changed.'
        : whyNotEditable(rules);
    const format = [
        'HCL or JSON',
        describeLineEndings(rules),
        rules === '' && 'The gray text is only an example. A policy without rules has no effect.',
    ].filter(Boolean).join(' · ');
    return html`
        <${NameField} draft=${draft} update=${update}/>
        <${DescriptionField} draft=${draft} update=${update}/>
        <${Field} label="Rules" hint=${readOnlyReason || format}>
            <${CodeInput} name="rules" readonly=${readOnlyReason !== ''} value=${rules}
                placeholder=${EXAMPLE_RULES}
                onChange=${text => update({Rules: withLineEndingsOf(stored.Rules ?? '', text)})}/>
        <//>
        ${!isBuiltIn && html`
            <${DatacentersField} draft=${draft} stored=${stored} update=${update}
                hint="The datacenters in which the policy applies, separated by commas."/>`}`;
}

export const RoleFields = ({draft, stored, update}) => html`
    <${NameField} draft=${draft} update=${update}/>
    <${DescriptionField} draft=${draft} update=${update}/>
    <${GrantFields} draft=${draft} stored=${stored} update=${update}/>`;

export const TokenFields = ({draft, stored, update, isNew}) => html`
    <${DescriptionField} draft=${draft} update=${update}/>
    ${isNew && html`<${NewTokenFields} draft=${draft} update=${update}/>`}
    <${LinkPicker} legend="Roles" kind=${ROLE} links=${draft.Roles}
        onChange=${Roles => update({Roles})}/>
    <${GrantFields} draft=${draft} stored=${stored} update=${update}/>`;

/** The fields that cannot be changed after a token has been created. */
const NewTokenFields = ({draft, update}) => html`
    <${Field} label="Expires after"
        hint="A duration from 1m to 24h. It cannot be changed later.">
        <${TextInput} name="ttl" placeholder="Never" value=${draft.ExpirationTTL}
            problem=${whyInvalidLifetime(draft.ExpirationTTL ?? '')}
            onChange=${ttl => update({ExpirationTTL: ttl.trim() || undefined})}/>
    <//>
    <label class="option">
        <input type="checkbox" name="local" checked=${draft.Local === true}
            onInput=${event => update({Local: event.target.checked})}/>
        <span>
            Local token <small>Valid only in ${config.datacenter}, even with ACL replication</small>
        </span>
    </label>`;

const GrantFields = ({draft, stored, update}) => html`
    <${LinkPicker} legend="Policies" kind=${POLICY} links=${draft.Policies}
        onChange=${Policies => update({Policies})}/>
    <${RowEditor} legend="Service identities" noun="service identity" Row=${ServiceIdentityRow}
        stored=${stored} rows=${draft.ServiceIdentities} blank=${{}}
        onChange=${ServiceIdentities => update({ServiceIdentities})}/>
    <${RowEditor} legend="Node identities" noun="node identity" Row=${NodeIdentityRow}
        stored=${stored} rows=${draft.NodeIdentities} blank=${{Datacenter: config.datacenter}}
        onChange=${NodeIdentities => update({NodeIdentities})}/>
    <${RowEditor} legend="Templated policies" noun="templated policy" Row=${TemplatedPolicyRow}
        stored=${stored} rows=${draft.TemplatedPolicies} blank=${{TemplateName: 'builtin/dns'}}
        onChange=${TemplatedPolicies => update({TemplatedPolicies})}/>`;

/** Checkboxes that select the policies or roles to link to the object being edited. */
function LinkPicker({legend, kind, links = [], onChange}) {
    const [filter, setFilter] = useState('');
    // The initial links come first. Later ones do not, so that no row moves under the pointer.
    const [initialIds] = useState(() => new Set(links.map(link => link.ID)));
    const deleted = links.filter(link => link.isDeleted);
    const options = [...query(kind.listPath).data, ...deleted].sort((one, other) =>
        initialIds.has(other.ID) - initialIds.has(one.ID) || one.Name.localeCompare(other.Name));
    const isLinked = option => links.some(link => link.ID === option.ID);
    const toggle = ({ID, Name}) =>
        onChange(isLinked({ID}) ? links.filter(link => link.ID !== ID) : [...links, {ID, Name}]);
    const checkbox = option => html`
        <label class="option" key=${option.ID}>
            <input type="checkbox" value=${option.Name} checked=${isLinked(option)}
                onChange=${() => toggle(option)}/>
            <span>
                <${Name} text=${option.Name}/> <small><${Name} text=${option.Description}/></small>
                ${option.isDeleted && html`
                    <small class="colored critical">Deleted. Deselect it to continue.</small>`}
            </span>
        </label>`;
    const visible = options.filter(option =>
        isLinked(option) || matches(filter, {text: [option.Name, option.Description]}));
    return html`
        <fieldset>
            <legend>${legend}</legend>
            ${options.length > MAX_UNFILTERED_OPTIONS && html`
                <${TextInput} aria-label="Filter ${kind.plural}" placeholder="Filter ${kind.plural}"
                    value=${filter} onChange=${setFilter}/>`}
            ${options.length === 0 && html`<p class="muted">There are no ${kind.plural}.</p>`}
            ${visible.length > 0 && html`<div class="options">${visible.map(checkbox)}</div>`}
        </fieldset>`;
}

/** A list of objects, each edited by the component `Row`. */
function RowEditor({legend, noun, Row, stored, rows = [], blank, onChange}) {
    const row = (draft, position) => html`
        <div class="field-row">
            <${Row} draft=${draft} stored=${stored}
                update=${fields => onChange(rows.with(position, {...draft, ...fields}))}/>
            <button type="button" onClick=${() => onChange(rows.toSpliced(position, 1))}>
                Remove<span class="visually-hidden"> ${noun}</span>
            </button>
        </div>`;
    return html`
        <fieldset>
            <legend>${legend}</legend>
            ${rows.map(row)}
            <button type="button" onClick=${() => onChange([...rows, blank])}>Add ${noun}</button>
        </fieldset>`;
}

const ServiceIdentityRow = ({draft, stored, update}) => html`
    <${Field} label="Service">
        <${TextInput} name="service" required value=${draft.ServiceName}
            onChange=${ServiceName => update({ServiceName})}/>
    <//>
    <${DatacentersField} draft=${draft} stored=${stored} update=${update}/>`;

function NodeIdentityRow({draft, stored, update}) {
    const {problem, warning} = checkNames(datacentersIn(draft).filter(Boolean), stored);
    return html`
        <${Field} label="Node">
            <${TextInput} name="node" required value=${draft.NodeName}
                onChange=${NodeName => update({NodeName})}/>
        <//>
        <${Field} label="Datacenter">
            <${TextInput} name="datacenter" required problem=${problem} value=${draft.Datacenter}
                onChange=${Datacenter => update({Datacenter})}/>
        <//>
        <${FieldWarning} text=${problem || warning}/>`;
}

function TemplatedPolicyRow({draft, stored, update}) {
    const templates = query(TEMPLATES).data ?? {[draft.TemplateName]: {}};
    const schema = JSON.parse(templates[draft.TemplateName]?.Schema || 'null');
    const select = event =>
        update({TemplateName: event.target.value, TemplateVariables: undefined});
    return html`
        <${Field} label="Template">
            <select name="template" value=${draft.TemplateName} onInput=${select}>
                ${Object.keys(templates).map(name =>
                    html`<option key=${name} value=${name}>${name}</option>`)}
            </select>
        <//>
        ${schema && html`
            <${Field} label="Name">
                <${TextInput} name="variable" required=${schema.required.includes('name')}
                    value=${draft.TemplateVariables?.name}
                    onChange=${name => update({TemplateVariables: {name}})}/>
            <//>`}
        <${DatacentersField} draft=${draft} stored=${stored} update=${update}/>`;
}
