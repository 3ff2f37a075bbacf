// The template tag for markup. It isolates failures: a component that throws is replaced by an
// error message until its next render, and all other components keep working.
//
// Without this guard, an exception aborts the whole render. Preact's own error boundaries catch
// only the errors of their children, so they would have to be placed around each component.
import {html as preactHtml} from '../vendor/preact.js';

/** The guarded version of each component. Preact keeps state only for an identical function. */
const guardedComponents = new WeakMap();

function guarded(component) {
    if (!guardedComponents.has(component)) {
        guardedComponents.set(component, props => {
            try {
                return component(props);
            } catch (error) {
                reportError(error);
                return preactHtml`
                    <span class="render-error notice critical block">
                        This part of the page could not be displayed: ${String(error)}
                    </span>`;
            }
        });
    }
    return guardedComponents.get(component);
}

export const html = (strings, ...values) => preactHtml(strings, ...values.map((value, position) =>
    typeof value === 'function' && strings[position].endsWith('<') ? guarded(value) : value));
