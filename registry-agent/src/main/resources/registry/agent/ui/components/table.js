// Sortable tables and long lists. Both render more rows as the user scrolls.
import {useEffect, useMemo, useRef, useState} from '../vendor/preact.js';
import {formatNumber} from '../lib/format.js';
import {html} from '../lib/html.js';
import {usePlaceState} from '../lib/place.js';
import {urgency} from '../lib/status.js';
import {Empty} from './page.js';
import {Status} from './status.js';

const CHUNK_SIZE = 100;

/** On a tablet, a table with more columns shows each "wide-cell" on a line of its own. */
const MAX_TABLET_COLUMNS = 5;

/** The widths at which a name, an IPv4 address with its port, and any other word do not break. */
const MIN_WIDTHS = {'name-cell': '130px', 'code': '176px', 'other': '80px'};

/** The order that the user has selected, by the labels of a table's columns. */
const selectedSorts = new Map();

const collator = new Intl.Collator('en', {numeric: true});

/**
 * @typedef {object} Column
 * @property {string} label
 * @property {function(object): *} cell renders the content of a row's cell
 * @property {function(object): (string|number)} [sortKey] makes the column sortable
 * @property {string} [class] the CSS class of the column's cells
 * @property {string} [width] a width in px, or a share in fr; "1fr" by default
 * @property {boolean} [labelOnPhone] whether the value needs its label in the phone layout
 */

/** @returns {Column} a column for the status icon */
export const statusColumn = statusOf => ({
    label: 'Status',
    class: 'status-cell',
    width: '76px',
    sortKey: row => urgency(statusOf(row)),
    cell: row => html`<${Status} status=${statusOf(row)}/>`,
});

/** Calls `callback` with whether the element is within `margin` of the viewport. */
function useProximity(ref, margin, callback, dependencies) {
    useEffect(() => {
        const observer = new IntersectionObserver(
            entries => callback(entries.at(-1).isIntersecting),
            {rootMargin: margin},
        );
        observer.observe(ref.current);
        return () => observer.disconnect();
    }, dependencies);
}

/** A button that also activates itself when it is about to scroll into view. */
function ShowMore({remaining, onShow}) {
    const button = useRef();
    useProximity(button, '800px', isNear => isNear && onShow(), [remaining]);
    return html`
        <button type="button" ref=${button} onClick=${onShow}>
            Show more (${formatNumber(remaining)} remaining)
        </button>`;
}

/** Returns how many of `total` rows to render, and a "Show more" button if rows remain. */
function useRowLimit(name, total) {
    const [limit, setLimit] = usePlaceState(`rows of ${name}`, CHUNK_SIZE, Math.max);
    const onShow = () => setLimit(limit + CHUNK_SIZE);
    const button = total > limit
        && html`<${ShowMore} remaining=${total - limit} onShow=${onShow}/>`;
    return [Math.min(limit, total), button];
}

/** A list. `children` is a function that renders an item as an `li` element. */
export function List({items, children}) {
    const [limit, showMore] = useRowLimit('lists', items.length);
    return html`
        <ul class="list card">
            ${items.slice(0, limit).map(children)}
            ${showMore && html`<li key="more" class="show-more">${showMore}</li>`}
        </ul>`;
}

const Row = ({row, columns, rowKey}) => html`
    <tr data-key=${rowKey(row)}>
        ${columns.map(column => html`
            <td class=${column.class} data-label=${column.labelOnPhone ? column.label : null}>
                ${column.cell(row)}
            </td>`)}
    </tr>`;

/** A group of rows. To save memory, a full group renders no rows while far from the viewport. */
function Chunk({rows, columns, rowKey}) {
    const body = useRef();
    const [isNear, setNear] = useState(true);
    useProximity(body, '2000px', setNear, []);
    return html`
        <tbody ref=${body} class=${rows.length === CHUNK_SIZE ? 'full' : null}>
            ${(isNear || rows.length < CHUNK_SIZE) && rows.map(row => html`
                <${Row} key=${rowKey(row)} row=${row} columns=${columns} rowKey=${rowKey}/>`)}
        </tbody>`;
}

const isWide = column => /wide-cell/.test(column.class);

function ColumnHeader({column, sort, onSort}) {
    const wideClass = isWide(column) ? 'wide-heading' : '';
    if (!column.sortKey) {
        return html`<th scope="col" class=${wideClass}>${column.label}</th>`;
    }
    const order = sort?.label === column.label ? sort.order : null;
    const next = {label: column.label, order: order === 'ascending' ? 'descending' : 'ascending'};
    return html`
        <th scope="col" class="sortable ${wideClass}" aria-sort=${order}>
            <button type="button" onClick=${() => onSort(next)}>${column.label}</button>
        </th>`;
}

function sortRows(rows, {sortKey}, order) {
    const sign = order === 'ascending' ? 1 : -1;
    const compare = (one, other) =>
        typeof one === 'number' ? one - other : collator.compare(one, other);
    return rows.toSorted((one, other) => sign * compare(sortKey(one), sortKey(other)));
}

const trackSize = ({class: type, width = '1fr'}) =>
    width.endsWith('fr') ? `minmax(${MIN_WIDTHS[type] ?? MIN_WIDTHS.other}, ${width})` : width;

/**
 * A table that is initially sorted by its first column.
 *
 * @param {object} props
 * @param {string} props.name a plural noun for the rows, such as "Services"
 * @param {Column[]} props.columns
 * @param {object[]} props.rows the rows that match the search
 * @param {function(object): string} props.rowKey
 */
export function Table({name, columns, rows, rowKey}) {
    const labels = columns.map(column => column.label).join();
    const [sort, setSort] =
        useState(selectedSorts.get(labels) ?? {label: columns[0].label, order: 'ascending'});
    selectedSorts.set(labels, sort);
    const [limit, showMore] = useRowLimit(name, rows.length);
    const sortColumn = columns.find(column => column.label === sort.label);
    const sorted = useMemo(() => sortRows(rows, sortColumn, sort.order), [rows, sort]);
    // Preact skips an unchanged element, so showing more rows does not render the others again.
    const chunks = useMemo(() => [], [sorted]);
    for (let start = chunks.length * CHUNK_SIZE; start < limit; start += CHUNK_SIZE) {
        const chunk = sorted.slice(start, start + CHUNK_SIZE);
        chunks.push(
            html`<${Chunk} key=${start} rows=${chunk} columns=${columns} rowKey=${rowKey}/>`,
        );
    }
    if (rows.length === 0) {
        return html`<${Empty}>No ${name.toLowerCase()} match your search.<//>`;
    }
    const style = {
        '--columns': columns.map(trackSize).join(' '),
        '--tablet-columns': columns.filter(column => !isWide(column)).map(trackSize).join(' '),
    };
    return html`
        <table class="card ${columns.length > MAX_TABLET_COLUMNS ? 'dense' : ''}" aria-label=${name}
            style=${style}>
            <thead>
                <tr>
                    ${columns.map(column => html`
                        <${ColumnHeader} column=${column} sort=${sort} onSort=${setSort}/>`)}
                </tr>
            </thead>
            ${chunks}
            ${showMore && html`<tfoot><tr><td class="show-more">${showMore}</td></tr></tfoot>`}
        </table>`;
}
