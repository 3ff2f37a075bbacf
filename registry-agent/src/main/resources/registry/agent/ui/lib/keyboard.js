// Keyboard shortcuts.

/**
 * Installs the keyboard shortcuts. Typing "g" and then a section's shortcut opens that section.
 *
 * @param {{href: string, shortcut: string}[]} sections
 */
export function installShortcuts(sections) {
    let previousKey = '';
    document.addEventListener('keydown', event => {
        const hasModifier = event.ctrlKey || event.metaKey || event.altKey;
        if (hasModifier || document.querySelector('dialog[open]')) {
            return;
        }
        if (event.target.matches('input, textarea, select')) {
            if (event.key === 'Escape') {
                event.target.blur();
            }
            return;
        }
        const section = sections.find(({shortcut}) => shortcut === event.key);
        if (previousKey === 'g' && section) {
            location.hash = section.href;
        } else {
            handleKey(event);
        }
        previousKey = event.key;
    });
}

function handleKey(event) {
    switch (event.key) {
        case '/':
            event.preventDefault();
            document.getElementById('search').select();
            break;
        case '?':
            document.getElementById('show-shortcuts').click();
            break;
        case 'Escape':
            history.back();
            break;
        case 'j':
            moveFocus(1);
            break;
        case 'k':
            moveFocus(-1);
            break;
    }
}

function moveFocus(step) {
    const links = [...document.querySelectorAll('main a.row-link')];
    const position = links.indexOf(document.activeElement) + step;
    links[Math.min(links.length - 1, Math.max(0, position))]?.focus();
}
