import {useLayoutEffect, useRef} from '../vendor/preact.js';
import {html} from '../lib/html.js';

/** A modal dialog that is open for as long as it is rendered. */
export function Dialog({title, onClose, children}) {
    const dialog = useRef();
    useLayoutEffect(() => {
        const element = dialog.current;
        element.showModal();
        // Closing the dialog returns the focus to the element that opened it.
        return () => element.close();
    }, []);
    return html`
        <dialog ref=${dialog} aria-label=${title} onClose=${onClose}>
            <h2>${title}</h2>
            ${children}
        </dialog>`;
}
