// Health checks, and the actions that affect them.
import {url, withoutDotSegments} from '../lib/api.js';
import {curlCommand, formatTime, longText, sanitize, shellQuote} from '../lib/format.js';
import {checkLabel} from '../lib/history.js';
import {html} from '../lib/html.js';
import {checkOutput, checkStatus, SERF_HEALTH, SERVERS_SERVICE, urgency} from '../lib/status.js';
import {confirmed} from '../lib/summary.js';
import {Action} from './action.js';
import {Section} from './page.js';
import {Status} from './status.js';
import {Age, Name} from './text.js';

export function CheckList({checks}) {
    const rank = check => urgency(checkStatus(check));
    const isAgentDown =
        checks.some(check => check.CheckID === SERF_HEALTH && check.Status === 'critical');
    return checks.length > 0 && html`
        <${Section} title="Health checks">
            ${checks.toSorted((one, other) => rank(one) - rank(other)).map(check => html`
                <${Check} key=${check.CheckID} check=${check} isAgentDown=${isAgentDown}/>`)}
            ${checks.some(check => check.Type && check.Output) && html`
                <p class="footnote">
                    While a check keeps its status, its output can be several minutes old; see
                    the agent's <code>check_update_interval</code>.
                </p>`}
        <//>`;
}

/** A check with its output. A passing check is collapsed. */
function Check({check, isAgentDown}) {
    const status = checkStatus(check);
    const shown = isAgentDown && status === 'passing' ? 'unknown' : confirmed(status);
    const output = checkOutput(check);
    const details = [
        `ID ${check.CheckID}`,
        check.Type && `type ${check.Type}`,
        check.Interval && `interval ${check.Interval}`,
        check.Timeout && `timeout ${check.Timeout}`,
        check.Notes !== output && check.Notes,
    ];
    // A node's problem shows the estimated start of its failure, which precedes the detection.
    const since = check.CheckID === SERF_HEALTH && status === 'critical'
        ? `detected at ${formatTime(check.Since)}`
        : html`for <${Age} time=${check.Since}/>, since ${formatTime(check.Since)}`;
    return html`
        <details class="check card" open=${status !== 'passing'}>
            <summary>
                <span class="disclosure"></span>
                <b><${Name} text=${checkLabel(check) || check.Name}/></b>
                <${Status} status=${shown} labeled/>
                ${check.Since && shown === status && html`<small>${since}</small>`}
            </summary>
            ${output && html`<pre tabindex="0">${longText(output)}</pre>`}
            <div class="check-footer">
                <small>${details.filter(Boolean).map(sanitize).join(' · ')}</small>
                ${check.Interval && html`<${RunCheck} check=${check}/>`}
            </div>
        </details>`;
}

function RunCheck({check}) {
    const path = withoutDotSegments(url`/v1/agent/check/run/${check.CheckID}`);
    return html`
        <${Action} label="Run check" node=${check.Node}
            command=${() => curlCommand(path, '-X PUT')}>
            Runs <b><${Name} text=${check.Name}/></b> immediately instead of waiting for its
            interval of ${check.Interval}.
        <//>`;
}

/** Enables or disables maintenance mode for an instance or, without `instanceId`, for a node. */
export function MaintenanceAction({node, instanceId, checks}) {
    // Only an agent can enable maintenance mode, and only for its node or for its own services.
    if (!checks.some(check => check.CheckID === SERF_HEALTH) || instanceId === SERVERS_SERVICE) {
        return null;
    }
    const checkId = instanceId ? `_service_maintenance:${instanceId}` : '_node_maintenance';
    const enable = !checks.some(check => check.CheckID === checkId);
    const command = reason => [
        `registry maint ${enable ? '-enable' : '-disable'}`,
        instanceId && `-service=${shellQuote(instanceId)}`,
        enable && reason && `-reason=${shellQuote(reason)}`,
    ].filter(Boolean).join(' ');
    const target = html`<b><${Name} text=${instanceId ?? `all instances on ${node}`}/></b>`;
    return html`
        <${Action} label=${enable ? 'Enable maintenance' : 'Disable maintenance'} node=${node}
            asksForReason=${enable} command=${command}>
            ${enable
                ? html`Removes ${target} from DNS and load balancers.`
                : html`Returns ${target} to DNS and load balancers if the health checks pass.`}
        <//>`;
}
