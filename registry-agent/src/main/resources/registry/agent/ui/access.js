// Access control: who is refused, tokens and policies.
import {html, useState} from './preact.js';
import {at, send} from './live.js';
import {clean, matches, quoted, span} from './text.js';
import {Action, agent, Name, Table, usePoll} from './parts.js';

const put = (path, body) => send('PUT', path, {body: JSON.stringify(body)});

export const access = {
    title: 'Access',
    reads: () => [],
    View({search}) {
        const {body: refused, fault} = usePoll('/v1/acl/denials');
        const {body: tokens = []} = usePoll('/v1/acl/tokens');
        const {body: policies = []} = usePoll('/v1/acl/policies');
        const {body: copy} = usePoll('/v1/acl/replication');
        const wanted = each => matches(search, Object.values(each).map(value => JSON.stringify(value)));
        return html`<h1 tabindex="-1">Access</h1>
            ${fault && html`<p class="fault">${clean(fault)}</p>`}
            ${copy?.Enabled && html`<${Copies} of=${copy}/>`}
            ${refused && html`<h2>Refused lately</h2>
                <${Table} name="Refused" none="Nothing was refused." head=${['Token', 'Needs', 'Times', 'Last']} of=${refused.filter(wanted)}
                    row=${({AccessorID, Rule, Count, SecondsAgo}) => html`<tr key=${AccessorID + Rule}>
                        <td class="main">${nameOf(tokens, AccessorID)}</td>
                        <td class="code">${clean(Rule)}</td>
                        <td class="number">${Count}<span class="unit"> times</span></td>
                        <td class="number">${span(SecondsAgo * 1000)} ago</td>
                    </tr>`}/>
                <h2>Tokens</h2>
                <${Table} name="Tokens" none="No token matches." head=${['Token', 'Policies', 'Change']} of=${tokens.filter(wanted)} row=${token => html`<tr key=${token.AccessorID}>
                    <td class="main"><${Name} of=${token.Description || token.AccessorID}/> <small class="code">${token.AccessorID}</small></td>
                    <td>${(token.Policies ?? []).map(policy => policy.Name).map(clean).join(', ')}</td>
                    <td class="actions"><${Action} label="Delete token" command=${() => `registry acl token delete -id ${token.AccessorID}`}
                        run=${() => send('DELETE', at`/v1/acl/token/${token.AccessorID}`)}>
                        Whoever uses <b><${Name} of=${token.Description || token.AccessorID}/></b> is refused at once.</${Action}></td>
                </tr>`}/>
                <${NewToken} policies=${policies}/>
                <h2>Policies</h2>
                ${policies.filter(wanted).map(({ID, Name: name}) => html`<${Policy} key=${ID} id=${ID} name=${name}/>`)}
                <${Policy} key="new"/>`}`;
    },
};

/** Where tokens and policies come from, how old they are, and what did not come. */
function Copies({of: {SourceDatacenter: source, LastSuccess, SecondsAgo = 0, LastErrorMessage: error, Conflicts = []}}) {
    const age = span(1000 * SecondsAgo);
    return html`<p class="facts">Tokens and policies are copied from ${clean(source)}. ${LastSuccess.startsWith('0001')
        ? `None has come since the leader began ${age} ago, which does not know how old they are.` : `The copy is ${age} old.`} ${clean(error)}</p>
        ${Conflicts.length > 0 && html`<ul>${Conflicts.map(each => html`<li>Not copied: ${clean(each)}</li>`)}</ul>`}`;
}

const nameOf = (tokens, id) => html`<${Name} of=${tokens.find(token => token.AccessorID === id)?.Description || id}/>`;

/** Its secret is shown once, here. */
function NewToken({policies}) {
    const [made, setMade] = useState('');
    const create = async event => {
        event.preventDefault();
        const form = new FormData(event.target);
        const Policies = form.getAll('policy').map(ID => ({ID}));
        setMade(await put('/v1/acl/token', {Description: form.get('description'), Policies})
            .then(response => response.json()).then(token => `Secret: ${token.SecretID}`, error => error.message));
    };
    return !agent.readOnly && html`<details class="check"><summary>New token</summary><form onSubmit=${create}>
        <label>What it is for <input name="description" required/></label>
        <p>${policies.map(({ID, Name: name}) => html`<label><input type="checkbox" name="policy" value=${ID}/> <${Name} of=${name}/></label> `)}</p>
        <button>Create</button>${made && html`<pre class="command" role="status">${clean(made)}</pre>`}
    </form></details>`;
}

/** The editor for a policy's rules, which are loaded when it is opened. Without an id it creates a policy. */
function Policy({id, name}) {
    const [rules, setRules] = useState(id ? undefined : '');
    // The stored rules on which the edited text is based.
    const [baseRules, setBaseRules] = useState();
    const [said, say] = useState('');
    const load = () => send('GET', at`/v1/acl/policy/${id}`).then(response => response.json());
    const open = event => event.target.open && rules === undefined && load().then(policy => {
        setRules(policy.Rules);
        setBaseRules(policy.Rules);
    }, error => say(error.message));
    // An update replaces the whole policy, so it must include the current value of every other field.
    const update = async () => {
        const current = await load();
        if (current.Rules !== baseRules && current.Rules !== rules) {
            setBaseRules(current.Rules);
            throw new Error(`Not saved: the rules were changed by another user. Save again to overwrite them. The current rules are: ${current.Rules}`);
        }
        await put(at`/v1/acl/policy/${id}`, {...current, Rules: rules});
        setBaseRules(rules);
    };
    const save = event => {
        event.preventDefault();
        say('');
        const saved = id ? update() : put('/v1/acl/policy', {Name: new FormData(event.target).get('name'), Rules: rules});
        saved.then(() => say('Saved'), error => say(error.message));
    };
    return (id || !agent.readOnly) && html`<details class="check" onToggle=${open}><summary>${id ? html`<${Name} of=${name}/>` : 'New policy'}</summary><form onSubmit=${save}>
        ${!id && html`<label>Name <input name="name" required/></label>`}
        <label>Rules <textarea rows="6" value=${rules} onInput=${event => setRules(event.target.value)} readonly=${agent.readOnly || rules === undefined}/></label>
        ${!agent.readOnly && html`<button disabled=${rules === undefined}>Save</button>`} <span role="status">${clean(said)}</span></form>
        ${id && !agent.readOnly && html` <${Action} label="Delete policy" command=${() => `registry acl policy delete -name ${quoted(name)}`} run=${() => send('DELETE', at`/v1/acl/policy/${id}`)}>
            Tokens lose what <b><${Name} of=${name}/></b> allows.</${Action}>`}
    </details>`;
}
