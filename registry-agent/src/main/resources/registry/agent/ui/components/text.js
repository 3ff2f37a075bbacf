// Inline elements: names, links, tags and times.
import {formatDuration, formatFullTime, formatTime, isKnownTime, sanitize} from '../lib/format.js';
import {html} from '../lib/html.js';
import {nodeHref, serviceHref} from '../lib/router.js';
import {isMaintenanceCheck, isSilent, SERF_HEALTH} from '../lib/status.js';
import {displayedTime} from '../lib/store.js';

/** Untrusted text, isolated so that it cannot change the direction of the text around it. */
export const Name = ({text}) => html`<bdi>${sanitize(text)}</bdi>`;

/** Lets a long host name wrap after its dots, instead of within a word. */
const withLineBreaks = text => sanitize(text).split(/(?<=\.)(?=[a-z])/i)
    .map((part, position) => position === 0 ? part : [html`<wbr/>`, part]);

/** A link with untrusted text. The j and k keys move between the links that are `primary`. */
export const Link = ({href, text, primary}) => html`
    <a class=${primary ? 'row-link' : null} href=${href}><bdi>${withLineBreaks(text)}</bdi></a>`;

export const ServiceLink = ({name, primary}) =>
    html`<${Link} href=${serviceHref(name)} text=${name} primary=${primary}/>`;

export const NodeLink = ({name, primary}) =>
    html`<${Link} href=${nodeHref(name)} text=${name} primary=${primary}/>`;

/** A link to another site. It renders nothing unless the URL is HTTP or HTTPS. */
export const ExternalLink = ({href, children}) => /^https?:/.test(href) && html`
    <a class="external" href=${href} target="_blank" rel="noreferrer">${children}</a>`;

export const Tags = ({tags}) =>
    (tags ?? []).map(tag => html`<span class="tag"><${Name} text=${tag}/></span> `);

export const Time = ({time}) =>
    html`<time datetime=${time} title=${formatFullTime(time)}>${formatTime(time)}</time>`;

/** The time that has passed since `time`, or `fallback` if that time is not known. */
export function Age({time, fallback = null}) {
    if (!isKnownTime(time)) {
        return fallback;
    }
    const age = formatDuration(displayedTime() - Date.parse(time));
    return html`<time datetime=${time} title=${formatFullTime(time)}>${age}</time>`;
}

const DELAYED_OUTPUT =
    'While a check keeps its status, its agent sends new output only every check_update_interval.';

/** The maximum age of a check's output. Only a change of status updates the output immediately. */
export function OutputAge({check}) {
    const isResult = check.Output && check.CheckID !== SERF_HEALTH
        && !isMaintenanceCheck(check.CheckID) && !isSilent(check);
    return isResult && isKnownTime(check.Since) ? html`
        <small class="output-age" title=${DELAYED_OUTPUT}>
            (output up to ${formatDuration(displayedTime() - Date.parse(check.Since))} old)
        </small>` : null;
}
