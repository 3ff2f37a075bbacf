// How names, outputs, states and times are written. Nothing here touches the page.

/** Characters that would hide or reorder the text around them. */
const INVISIBLE = /[\0-\x08\x0b-\x1f\x7f-\x9f\u061c\u200b-\u200f\u2028-\u202e\u2060-\u2069\ufeff]/g;

/** A text of unknown origin as it can be shown: no colour codes of terminals, control characters visible. */
export const clean = text => String(text ?? '')
    .replace(/\x1b\[[\d;]*m/g, '').replace(/\r\n?/g, '\n')
    .replace(INVISIBLE, each => each < ' ' ? String.fromCharCode(0x2400 + each.charCodeAt(0)) : '\ufffd');

/** The first line that says something, at most 300 characters. */
export const firstLine = text => clean(String(text ?? '').slice(0, 2000).trimStart().split('\n', 1)[0]).slice(0, 300);

const MOST = 100_000;

/** A text of any length as it can be shown. */
export const longText = text =>
    text.length > MOST ? `${clean(text.slice(0, MOST))}\n… ${text.length - MOST} more characters` : clean(text);

export const plural = (count, one) => `${count} ${one}${count === 1 ? '' : 's'}`;

const UNITS = [[86_400, 'd'], [3_600, 'h'], [60, 'min'], [1, 's']];

/** A time span in its largest unit: "4 min". */
export function span(milliseconds) {
    const seconds = Math.max(0, Math.round(milliseconds / 1000));
    const [size, name] = UNITS.find(([size]) => seconds >= size) ?? UNITS[3];
    return `${Math.floor(seconds / size)} ${name}`;
}

const clock = new Intl.DateTimeFormat('en-GB', {timeStyle: 'medium'});
const day = new Intl.DateTimeFormat('en-GB', {day: 'numeric', month: 'short'});
const full = new Intl.DateTimeFormat('en-GB', {dateStyle: 'full', timeStyle: 'long'});

/** The local time of day, with the date when it is not today. */
export function moment(time) {
    const date = new Date(time);
    return isNaN(date) ? 'an unknown time' : date.toDateString() === new Date().toDateString() ? clock.format(date) : `${day.format(date)} ${clock.format(date)}`;
}

/** A mark on an axis of so many milliseconds. */
export const tick = (time, width) => width > 86_400_000 ? day.format(time) : clock.format(time).slice(0, 5);

export const exactly = time => full.format(new Date(time));

/** The worst one first. Maintenance counts before all: somebody has asked for it. */
const STATES = ['maintenance', 'critical', 'warning', 'passing'];

/** The state of a check. */
export const stateOf = check => /^_(node|service)_maintenance/.test(check.CheckID) && check.Status !== 'passing' ? 'maintenance' : check.Status;

/** What a check says; the reason of maintenance is in its notes. */
export const said = check => check?.Output || (check && stateOf(check) === 'maintenance' ? check.Notes : '');

/** The state of a check that looks like what was judged. */
export const toneOf = finding => ({down: 'critical', flapping: 'warning', degraded: 'warning', maintenance: 'maintenance', unknown: 'gone'})[finding?.State] ?? 'passing';

/** The worst state of some checks; none is passing. */
export const worst = checks => STATES.find(state => checks.some(check => stateOf(check) === state)) ?? 'passing';

/** Whoever asked for maintenance knows of it: what is broken comes first. */
const URGENT = ['critical', 'warning', 'maintenance', 'passing'];

export const byUrgency = (one, other) => URGENT.indexOf(one) - URGENT.indexOf(other);

/**
 * Whether a row is wanted: its texts have all words of the search, and none that begins with a minus.
 * Lists give texts like "is:critical" and "tag:blue" too.
 */
export function matches(search, ...texts) {
    const words = search.toLowerCase().split(/\s+/).filter(Boolean);
    const text = words.length ? texts.flat(3).join('\n').toLowerCase() : '';
    return words.every(word => /^-./.test(word) ? !text.includes(word.slice(1)) : text.includes(word));
}

/** What a change of the history says: the state after it, and a few words. */
export function meaning({CheckID, From, To, Output}) {
    if (!CheckID) {
        return {state: To ? 'passing' : 'gone', words: To ? 'registered' : 'deregistered'};
    }
    if (CheckID === 'serfHealth') {
        const words = {passing: From ? 'reachable again' : 'joined', critical: 'not reachable', '': 'removed'};
        return {state: To || 'gone', words: words[To] ?? To};
    }
    const state = stateOf({CheckID, Status: To || 'passing'});
    if (CheckID.startsWith('_')) {
        return {state, words: state === 'maintenance' ? `maintenance: ${Output}` : 'maintenance has ended'};
    }
    return {state: To || 'gone', words: To ? Output || To : 'check removed'};
}

/** A word of a command line for a POSIX shell. */
export const quoted = word => /^[\w@%+=:,./-]+$/.test(word) ? word : `'${String(word).replaceAll('\'', '\'\\\'\'')}'`;

/** The same for a name that may begin as an option does. */
export const named = (name, before = '--') => (name.startsWith('-') ? `${before} ` : '') + quoted(name);
