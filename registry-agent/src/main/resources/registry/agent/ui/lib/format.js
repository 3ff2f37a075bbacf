// Formatting of untrusted text, numbers, times and shell commands.
/* eslint-disable no-control-regex -- Finding control characters is the purpose of this module. */

/** Control and formatting characters that can hide or reorder the surrounding text. */
const INVISIBLE_CHARACTERS =
    /[\0-\x08\x0b-\x1f\x7f-\x9f\u061c\u200b-\u200f\u2028-\u202e\u2060-\u2069\ufeff]/g;

/** A joiner between non-ASCII characters is part of the spelling, as in Persian or in an emoji. */
const JOINED = /^[^\p{ASCII}\p{Cc}\p{Cf}][\u200c\u200d][^\p{ASCII}\p{Cc}\p{Cf}]$/u;

const MAX_LINE_LENGTH = 300;
const MAX_TEXT_LENGTH = 100_000;

export const MINUTE = 60_000;
export const HOUR = 60 * MINUTE;
export const DAY = 24 * HOUR;

/** Returns the Unicode control picture for a C0 character, and U+FFFD for any other. */
const visibleSymbol = character =>
    character < ' ' ? String.fromCharCode(0x2400 + character.charCodeAt(0)) : '\ufffd';

/** Removes ANSI color codes from untrusted text, and makes control characters visible. */
export const sanitize = text => String(text ?? '')
    .replace(/\x1b\[[\d;]*m/g, '')
    .replace(/\r\n?/g, '\n')
    .replace(INVISIBLE_CHARACTERS, (character, position, all) =>
        JOINED.test(all.slice(position - 1, position + 2)) ? character : visibleSymbol(character));

/** Returns the first non-blank line of untrusted text, sanitized and truncated. */
export function firstLine(text) {
    const [line] = sanitize(String(text ?? '').slice(0, 2_000)).trimStart().split('\n', 1);
    return line.slice(0, MAX_LINE_LENGTH);
}

/** Returns untrusted text sanitized and, if it is very long, truncated. */
export function longText(text) {
    const omitted = text.length - MAX_TEXT_LENGTH;
    const suffix = omitted > 0 ? `\n… ${plural(omitted, 'more character')}` : '';
    return sanitize(text.slice(0, MAX_TEXT_LENGTH)) + suffix;
}

export const capitalize = text => text.charAt(0).toUpperCase() + text.slice(1);

export const formatNumber = number => number.toLocaleString('en-US');

export const plural = (count, singular, pluralForm = `${singular}s`) =>
    `${formatNumber(count)} ${count === 1 ? singular : pluralForm}`;

/** Joins up to `limit` names, as in "api, web and 3 more". */
export function nameList(names, limit = 4) {
    const shown = names.slice(0, limit).map(sanitize).join(', ');
    return names.length > limit ? `${shown} and ${names.length - limit} more` : shown;
}

export const formatAddress = (host, port) =>
    sanitize(port ? `${host.includes(':') ? `[${host}]` : host}:${port}` : host);

const DURATION_UNITS = [[DAY, 'd'], [HOUR, 'h'], [MINUTE, 'min'], [1_000, 's']];

/** Formats milliseconds in the largest unit that fits, as in "4 min". */
export function formatDuration(millis) {
    const rounded = Math.max(0, Math.round(millis / 1_000) * 1_000);
    const [size, unit] = DURATION_UNITS.find(([size]) => rounded >= size) ?? DURATION_UNITS.at(-1);
    return `${Math.floor(rounded / size)} ${unit}`;
}

/** Removes the fraction of a second from a Go duration, such as "3m6.655s", but keeps "12ms". */
export const withWholeSeconds = duration => duration.replace(/\.\d+s$/, 's');

/** Returns false for a missing timestamp and for Go's zero time, which the API uses for "never". */
export const isKnownTime = time => new Date(time ?? NaN).getTime() > 0;

const timeFormat = new Intl.DateTimeFormat('en-US', {timeStyle: 'medium', hourCycle: 'h23'});
const minuteFormat = new Intl.DateTimeFormat('en-US', {timeStyle: 'short', hourCycle: 'h23'});
const dayFormat = new Intl.DateTimeFormat('en-US', {day: 'numeric', month: 'short'});
const fullFormat =
    new Intl.DateTimeFormat('en-US', {dateStyle: 'full', timeStyle: 'long', hourCycle: 'h23'});

/** Formats the local time of day, preceded by the date unless it is today. */
export function formatTime(time) {
    if (!isKnownTime(time)) {
        return 'an unknown time';
    }
    const date = new Date(time);
    const isToday = date.toDateString() === new Date().toDateString();
    return `${isToday ? '' : `${dayFormat.format(date)} `}${timeFormat.format(date)}`;
}

export const formatFullTime = time => fullFormat.format(new Date(time));

/** Formats a label for a time axis that spans `range` milliseconds. */
export const formatTick = (time, range) =>
    (range > DAY ? dayFormat : minuteFormat).format(time);

/**
 * Returns whether a command stays the same when it is displayed and pasted. With a control
 * character, it could address another name.
 */
export const isPastable = command => !/[\p{C}\p{Zl}\p{Zp}]/u.test(command);

/** Quotes a word for a POSIX shell, if necessary. zsh also expands a leading "=". */
export const shellQuote = word =>
    /^(?!=)[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll('\'', '\'\\\'\'')}'`;

/** Quotes a positional argument, and puts `guard` before one that looks like a flag. */
export const shellArgument = (word, guard = '--') =>
    (word.startsWith('-') ? `${guard} ` : '') + shellQuote(word);

/**
 * Returns a curl command. Like the CLI, it takes the token from the environment, and also the
 * agent's address if `target` is only a path.
 */
export const curlCommand = (target, ...options) => [
    'curl -H "X-Consul-Token: $CONSUL_HTTP_TOKEN"',
    ...options,
    (target.startsWith('/') ? '"${CONSUL_HTTP_ADDR:-127.0.0.1:8500}"' : '') + shellQuote(target),
].join(' ');
