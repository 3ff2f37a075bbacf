// The sign-in page. It replaces the requested page if the token is invalid. It also does so if ACLs
// hide data from a signed-out user who has not chosen to continue anonymously.
import {useState} from '../vendor/preact.js';
import {config} from '../lib/config.js';
import {draftPath} from '../lib/draft.js';
import {html} from '../lib/html.js';
import {
    areAclsDisabled,
    currentToken,
    isSignedIn,
    needsSignIn,
    signIn,
    switchToken,
    tokenName,
} from '../lib/identity.js';
import {currentRoute, navigate} from '../lib/router.js';
import {isTokenInvalid, refresh} from '../lib/store.js';
import {signInDatacenter} from '../lib/token.js';
import {Grants} from '../components/acl-grants.js';
import {DocsLink} from '../components/docs.js';
import {Field, TextInput} from '../components/form.js';
import {Logo} from '../components/layout.js';
import {ErrorNotice, Notice} from '../components/page.js';
import {Form, SubmitButton, useSubmission} from '../components/submission.js';
import {Name} from '../components/text.js';

const ANONYMOUS_KEY = 'continue-anonymously';

export const isSignInRequired = () =>
    isTokenInvalid() || (needsSignIn() && !sessionStorage.getItem(ANONYMOUS_KEY));

export const signInPage = {title: () => 'Sign in', View: SignIn};

/** Leaves the sign-in page: opens the draft or the Overview from #/sign-in, or keeps the route. */
function leave() {
    if (currentRoute().section === 'sign-in') {
        navigate(`#/${draftPath() ?? ''}`);
    }
}

function continueAnonymously() {
    sessionStorage.setItem(ANONYMOUS_KEY, 'true');
    if (isSignedIn()) {
        switchToken('');
    } else {
        refresh();
    }
    leave();
}

const isSignedInElsewhere = () => isSignedIn() && signInDatacenter() !== config.datacenter;

function SignIn() {
    const [secret, setSecret] = useState('');
    const submission = useSubmission(async () => {
        await signIn(secret.trim());
        sessionStorage.removeItem(ANONYMOUS_KEY);
        leave();
    });
    return html`
        <${Form} class="sign-in card stack" submission=${submission}>
            <${Logo}/>
            <h1 tabindex="-1">Sign in</h1>
            <${Explanation}/>
            ${draftPath() !== undefined && html`
                <p>Your unsaved changes return with a token that can read them.</p>`}
            <${Field} label="ACL token"
                hint="Your other tabs share the token until you sign out or close them all.">
                <${TextInput} type="password" name="token" required placeholder="Secret ID"
                    value=${secret} onChange=${setSecret}/>
            <//>
            <${ErrorNotice} message=${submission.error}/>
            <${SubmitButton} submission=${submission}>Sign in<//>
            <div class="actions">
                ${!currentToken() && !isSignedInElsewhere() && html`
                    <button type="button" class="plain" disabled=${submission.busy}
                        onClick=${continueAnonymously}>
                        Continue without signing in
                    </button>`}
                <${DocsLink} page="guides/acl-tokens.md">How to get a token<//>
            </div>
        <//>`;
}

function Explanation() {
    const token = currentToken();
    if (token) {
        return html`
            <p>You are signed in as <b><${Name} text=${tokenName(token)}/></b>.</p>
            <p><${Grants} holder=${token}/></p>`;
    }
    if (isTokenInvalid() && signInDatacenter() !== config.datacenter) {
        return html`
            <${Notice} status="warning">
                You signed in to <${Name} text=${signInDatacenter()}/>, and that token is not valid
                in <${Name} text=${config.datacenter}/>, or no longer exists. Enter another token to
                replace it, or sign out.
            <//>`;
    }
    if (isTokenInvalid()) {
        return html`<${Notice} status="warning">Your token has expired or was deleted.<//>`;
    }
    return areAclsDisabled()
        ? html`<p>ACLs are disabled in this cluster, so you do not need a token.</p>`
        : html`<p>This cluster uses ACLs. Sign in to see the health of its services and nodes.</p>`;
}
