// Buttons that change the cluster after a confirmation.
import {useLayoutEffect, useState} from '../vendor/preact.js';
import {config} from '../lib/config.js';
import {html} from '../lib/html.js';
import {CommandField} from './copy.js';
import {Dialog} from './dialog.js';
import {Field, TextInput} from './form.js';
import {ErrorNotice} from './page.js';
import {Form, SubmitButton, useSubmission} from './submission.js';
import {Name} from './text.js';

let openDialog;
let openCount = 0;

/**
 * A button for a change to the cluster. It opens a dialog that describes the change (the children)
 * and shows the equivalent command. A read-only UI has no such buttons.
 *
 * The dialog keeps the properties that the button had when it was clicked. The change therefore
 * applies to what the dialog shows, even if the data changes or the button disappears.
 *
 * @param {object} props
 * @param {string} props.label
 * @param {string} [props.dialogTitle] replaces a label that is too short for a title
 * @param {function(string): Promise} [props.run] makes the change, given the reason
 * @param {function(string): string} props.command returns the command, given the reason
 * @param {function(): *} [props.liveDetails] renders text that follows the current data
 * @param {boolean} [props.destructive]
 * @param {boolean} [props.asksForReason]
 * @param {string} [props.confirmation] text that the user must type to confirm
 * @param {string} [props.node] replaces `run` if only this node's agent can make the change. The
 *     button then shows the command to run there. The UI must not send such a request, because a
 *     load balancer can pass it to any agent, even if this node's agent served the page.
 */
export function Action(props) {
    const isRemote = props.node !== undefined;
    const title = isRemote ? `Show command to ${props.label.toLowerCase()}` : props.label;
    const open = () => openDialog({...props, isRemote, title, key: ++openCount});
    return !config.readOnly && html`
        <button type="button" class=${props.destructive ? 'destructive' : null} onClick=${open}>
            ${title}…
        </button>`;
}

/** The dialog of the {@link Action} that was clicked. Every page has one. */
export function ActionDialog() {
    const [action, setAction] = useState();
    useLayoutEffect(() => {
        openDialog = setAction;
    }, []);
    const close = () => setAction(current => current === action ? undefined : current);
    return action && html`<${ActionForm} ...${action} onClose=${close}/>`;
}

function ActionForm(props) {
    const {label, run, command, destructive, asksForReason, confirmation, node} = props;
    const {isRemote, title, onClose} = props;
    const [reason, setReason] = useState('');
    const [typed, setTyped] = useState('');
    const [isOutdated, setOutdated] = useState(false);
    const canRun =
        !isRemote && !isOutdated && (confirmation === undefined || typed === confirmation);
    const submission = useSubmission(async () => {
        if (canRun) {
            await run(reason).catch(error => {
                // The dialog keeps its version of the data, so a retry would conflict again.
                setOutdated(error.status === 409);
                throw error;
            });
            onClose();
        }
    });
    const commandLabel = isRemote ? html`Run this command on <${Name} text=${node}/>` : undefined;
    return html`
        <${Dialog} title=${props.dialogTitle ?? title} locked=${submission.busy} onClose=${onClose}>
            <${Form} class="stack" submission=${submission}>
                <p>${props.children}${props.liveDetails?.()}</p>
                ${asksForReason && html`
                    <${Field} label="Reason" hint="Optional. Other operators can see it.">
                        <${TextInput} value=${reason} onChange=${setReason} maxlength="200"/>
                    <//>`}
                ${confirmation !== undefined && html`
                    <${Field}
                        label=${html`Type <code><${Name} text=${confirmation}/></code> to confirm`}>
                        <${TextInput} value=${typed} onChange=${setTyped}/>
                    <//>`}
                <${CommandField} command=${command(reason)} label=${commandLabel}/>
                <${ErrorNotice} message=${submission.error}/>
                <div class="actions">
                    <button type="button" disabled=${submission.busy} onClick=${onClose}>
                        ${isRemote || submission.error ? 'Close' : 'Cancel'}
                    </button>
                    ${!isRemote && html`
                        <${SubmitButton} submission=${submission} destructive=${destructive}
                            disabled=${!canRun}>${label}<//>`}
                </div>
            <//>
        <//>`;
}
