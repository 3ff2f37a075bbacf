// Buttons that change the cluster after a confirmation.
import {useState} from '../vendor/preact.js';
import {config} from '../lib/config.js';
import {html} from '../lib/html.js';
import {CommandField} from './copy.js';
import {Dialog} from './dialog.js';
import {Field, TextInput, useSubmit} from './form.js';
import {ErrorNotice} from './page.js';
import {Name} from './text.js';

/**
 * A button for a change to the cluster. It opens a dialog that describes the change (the children)
 * and shows the equivalent command. A read-only UI has no such buttons.
 *
 * @param {object} props
 * @param {string} props.label
 * @param {function(string): Promise} [props.run] makes the change, given the reason
 * @param {function(string): string} props.command returns the command, given the reason
 * @param {boolean} [props.destructive]
 * @param {boolean} [props.asksForReason]
 * @param {string} [props.confirmation] text that the user must type to confirm
 * @param {string} [props.node] replaces `run` if only this node's agent can make the change. The
 *     button then shows the command to run there. The UI must not send such a request, because a
 *     load balancer can pass it to any agent, even if this node's agent served the page.
 */
export function Action(props) {
    const [open, setOpen] = useState(false);
    const close = () => setOpen(false);
    const isRemote = props.node !== undefined;
    const title = isRemote ? `Show command to ${props.label.toLowerCase()}` : props.label;
    return !config.readOnly && html`
        <button type="button" class=${props.destructive ? 'destructive' : null}
            onClick=${() => setOpen(true)}>${title}…</button>
        ${open && html`
            <${Dialog} title=${title} onClose=${close}>
                <${ActionForm} ...${props} isRemote=${isRemote} onClose=${close}/>
            <//>`}`;
}

function ActionForm(props) {
    const {label, run, command, destructive, asksForReason, confirmation, node} = props;
    const {isRemote, onClose} = props;
    const [reason, setReason] = useState('');
    const [typed, setTyped] = useState('');
    const canRun = !isRemote && (confirmation === undefined || typed === confirmation);
    const {submit, error} = useSubmit(async () => {
        if (canRun) {
            await run(reason);
            onClose();
        }
    });
    return html`
        <form class="stack" onSubmit=${submit}>
            <p>${props.children}</p>
            ${asksForReason && html`
                <${Field} label="Reason" hint="Optional. Other operators can see it.">
                    <${TextInput} value=${reason} onChange=${setReason} maxlength="200"/>
                <//>`}
            ${confirmation !== undefined && html`
                <${Field}
                    label=${html`Type <code><${Name} text=${confirmation}/></code> to confirm`}>
                    <${TextInput} value=${typed} onChange=${setTyped}/>
                <//>`}
            <${CommandField} command=${command(reason)}
                label=${isRemote ? html`Run this command on <${Name} text=${node}/>` : undefined}/>
            <${ErrorNotice} message=${error}/>
            <div class="actions">
                <button type="button" onClick=${onClose}>${isRemote ? 'Close' : 'Cancel'}</button>
                ${!isRemote && html`
                    <button class="primary ${destructive ? 'destructive' : ''}" disabled=${!canRun}>
                        ${label}
                    </button>`}
            </div>
        </form>`;
}
