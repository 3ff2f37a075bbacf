// Random input for property tests. The seed is fixed, so that a failure can be repeated.
let state = 1;

/** Returns an integer from 0 to `bound` - 1, using the Park-Miller generator. */
export function randomInt(bound) {
    state = state * 48_271 % 2_147_483_647;
    return state % bound;
}

export const pick = items => items[randomInt(items.length)];

export const times = (count, create) => Array.from({length: count}, create);

const FRAGMENTS = [
    ...'aZ7 \t\n\r\'"`\\$*?#%&=+/.;-~!{}é😀\x07\x1b\x7f\x85\u200b\u202e\u2028\ufeff',
    '\r\n',
    '\x1b[31m',
    '..',
    '%2F',
    '$(exit)',
];

/** Returns a short string of characters that have a meaning in terminals, shells or URLs. */
export const hostileText = () => times(randomInt(9), () => pick(FRAGMENTS)).join('');
