import {useLayoutEffect, useRef} from '../vendor/preact.js';
import {html} from '../lib/html.js';

/** A modal dialog that is open for as long as it is rendered. Esc cannot close a `locked` one. */
export function Dialog({title, locked, onClose, children}) {
    const dialog = useRef();
    useLayoutEffect(() => {
        const element = dialog.current;
        element.showModal();
        // Closing the dialog returns the focus to the element that opened it.
        return () => element.close();
    }, []);
    // Browsers close a dialog on a repeated Esc even if the page prevents it.
    const onClosed = () => locked ? dialog.current?.showModal() : onClose();
    return html`
        <dialog ref=${dialog} aria-label=${title} onClose=${onClosed}
            onCancel=${event => locked && event.preventDefault()}>
            <h2>${title}</h2>
            ${children}
        </dialog>`;
}
