// Status indicators. Each status has its own shape, so that it does not depend on color alone.
import {url} from '../lib/api.js';
import {capitalize, formatNumber} from '../lib/format.js';
import {html} from '../lib/html.js';
import {selectsStatus, withStatus} from '../lib/search.js';
import {STATUSES} from '../lib/status.js';

function shapeOf(status) {
    switch (status) {
        case 'critical':
            return html`<rect width="10" height="10" rx="2"/>`;
        case 'warning':
            return html`<path d="M5 0.5 10 9.5H0Z"/>`;
        case 'maintenance':
            return html`<path d="M5 0 10 5 5 10 0 5Z"/>`;
        case 'passing':
            return html`<circle cx="5" cy="5" r="4.5"/>`;
        case 'event':
            return html`<path d="M5 0 6.4 3.6 10 5 6.4 6.4 5 10 3.6 6.4 0 5 3.6 3.6Z"/>`;
        default:
            return html`<circle cx="5" cy="5" r="3.5" class="hollow"/>`;
    }
}

/** A status icon. Without `labeled`, only screen readers get the name of the status. */
export const Status = ({status, labeled}) => html`
    <span class="status ${status}">
        <svg viewBox="0 0 10 10" aria-hidden="true">${shapeOf(status)}</svg>
        <span class=${labeled ? null : 'visually-hidden'}>${capitalize(status)}</span>
    </span>`;

/** Links that filter the results of a search by status. `rowsFor` runs a search. */
export function StatusFilter({rowsFor, search, href}) {
    const rows = rowsFor(withStatus(search));
    const groups = Map.groupBy(rows, row => row.status);
    const isCurrent = status => selectsStatus(search, status);
    const link = (status, label, count = 0) => {
        const query = withStatus(search, status);
        return html`
            <a href=${href + (query && url`?q=${query}`)} aria-current=${isCurrent(status) || null}>
                ${label} <span class="muted">${formatNumber(count)}</span>
            </a>`;
    };
    return html`
        <nav class="status-filter" aria-label="Filter by status">
            ${link(undefined, 'All', rows.length)}
            ${STATUSES.filter(status => groups.has(status) || isCurrent(status)).map(status => link(
                status,
                html`<${Status} status=${status} labeled/>`,
                groups.get(status)?.length,
            ))}
        </nav>`;
}
