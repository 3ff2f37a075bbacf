// The form fields of tokens, policies and roles. Each component gets the object as `draft`, and
// calls `update` with the fields that the user changes.
import {useState} from '../vendor/preact.js';
import {POLICY, ROLE} from '../lib/acl.js';
import {config} from '../lib/config.js';
import {whyNotEditable, withLineEndingsOf} from '../lib/encoding.js';
import {html} from '../lib/html.js';
import {matches} from '../lib/search.js';
import {query} from '../lib/store.js';
import {CodeInput, Field, ListInput, TextInput} from './form.js';
import {Name} from './text.js';

export const TEMPLATES = '/v1/acl/templated-policies';

/** The maximum number of policies or roles that are listed without a filter field. */
const MAX_UNFILTERED_OPTIONS = 10;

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

const DatacentersField = ({draft, update, hint}) => html`
    <${Field} label="Datacenters" hint=${hint}>
        <${ListInput} name="datacenters" placeholder="All datacenters" value=${draft.Datacenters}
            onChange=${Datacenters => update({Datacenters})}/>
    <//>`;

export function PolicyFields({draft, stored, update, isBuiltIn}) {
    const rules = draft.Rules ?? '';
    const readOnlyReason = isBuiltIn
        ? 'The rules of a built-in policy cannot be changed.'
        : whyNotEditable(rules);
    return html`
        <${NameField} draft=${draft} update=${update}/>
        <${DescriptionField} draft=${draft} update=${update}/>
        <${Field} label="Rules" hint=${readOnlyReason || 'HCL or JSON.'}>
            <${CodeInput} name="rules" readonly=${readOnlyReason !== ''} value=${rules}
                placeholder=${'service "web" {\n  policy = "write"\n}'}
                onChange=${text => update({Rules: withLineEndingsOf(stored.Rules ?? '', text)})}/>
        <//>
        ${!isBuiltIn && html`
            <${DatacentersField} draft=${draft} update=${update}
                hint="The datacenters in which the policy applies, separated by commas."/>`}`;
}

export const RoleFields = ({draft, update}) => html`
    <${NameField} draft=${draft} update=${update}/>
    <${DescriptionField} draft=${draft} update=${update}/>
    <${GrantFields} draft=${draft} update=${update}/>`;

export const TokenFields = ({draft, update, isNew}) => html`
    <${DescriptionField} draft=${draft} update=${update}/>
    ${isNew && html`<${NewTokenFields} draft=${draft} update=${update}/>`}
    <${LinkPicker} legend="Roles" kind=${ROLE} links=${draft.Roles}
        onChange=${Roles => update({Roles})}/>
    <${GrantFields} draft=${draft} update=${update}/>`;

/** The fields that cannot be changed after a token has been created. */
const NewTokenFields = ({draft, update}) => html`
    <${Field} label="Expires after"
        hint="A duration from 1m to 24h. It cannot be changed later.">
        <${TextInput} name="ttl" placeholder="Never" value=${draft.ExpirationTTL}
            pattern="([0-9.]+[hms])+" title="Hours, minutes or seconds, such as 8h or 1h30m."
            onChange=${ttl => update({ExpirationTTL: ttl.trim() || undefined})}/>
    <//>
    <label class="option">
        <input type="checkbox" name="local" checked=${draft.Local === true}
            onInput=${event => update({Local: event.target.checked})}/>
        <span>Local token <small>Valid only in ${config.datacenter}</small></span>
    </label>`;

const GrantFields = ({draft, update}) => html`
    <${LinkPicker} legend="Policies" kind=${POLICY} links=${draft.Policies}
        onChange=${Policies => update({Policies})}/>
    <${RowEditor} legend="Service identities" noun="service identity" Row=${ServiceIdentityRow}
        rows=${draft.ServiceIdentities} blank=${{}}
        onChange=${ServiceIdentities => update({ServiceIdentities})}/>
    <${RowEditor} legend="Node identities" noun="node identity" Row=${NodeIdentityRow}
        rows=${draft.NodeIdentities} blank=${{Datacenter: config.datacenter}}
        onChange=${NodeIdentities => update({NodeIdentities})}/>
    <${RowEditor} legend="Templated policies" noun="templated policy" Row=${TemplatedPolicyRow}
        rows=${draft.TemplatedPolicies} blank=${{TemplateName: 'builtin/dns'}}
        onChange=${TemplatedPolicies => update({TemplatedPolicies})}/>`;

/** Checkboxes that select the policies or roles to link to the object being edited. */
function LinkPicker({legend, kind, links = [], onChange}) {
    const [filter, setFilter] = useState('');
    const options =
        query(kind.listPath).data.toSorted((one, other) => one.Name.localeCompare(other.Name));
    const isLinked = option => links.some(link => link.ID === option.ID);
    const toggle = ({ID, Name}) =>
        onChange(isLinked({ID}) ? links.filter(link => link.ID !== ID) : [...links, {ID, Name}]);
    const checkbox = option => html`
        <label class="option" key=${option.ID}>
            <input type="checkbox" value=${option.Name} checked=${isLinked(option)}
                onChange=${() => toggle(option)}/>
            <span>
                <${Name} text=${option.Name}/> <small><${Name} text=${option.Description}/></small>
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
function RowEditor({legend, noun, Row, rows = [], blank, onChange}) {
    const row = (draft, position) => html`
        <div class="field-row">
            <${Row} draft=${draft}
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

const ServiceIdentityRow = ({draft, update}) => html`
    <${Field} label="Service">
        <${TextInput} name="service" required value=${draft.ServiceName}
            onChange=${ServiceName => update({ServiceName})}/>
    <//>
    <${DatacentersField} draft=${draft} update=${update}/>`;

const NodeIdentityRow = ({draft, update}) => html`
    <${Field} label="Node">
        <${TextInput} name="node" required value=${draft.NodeName}
            onChange=${NodeName => update({NodeName})}/>
    <//>
    <${Field} label="Datacenter">
        <${TextInput} name="datacenter" required value=${draft.Datacenter}
            onChange=${Datacenter => update({Datacenter})}/>
    <//>`;

function TemplatedPolicyRow({draft, update}) {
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
        <${DatacentersField} draft=${draft} update=${update}/>`;
}
