using System.Buffers;
using System.Text.RegularExpressions;

namespace KvStore.Daemon.Ctl.Framework.Secrets;

/// <summary>
/// Judges whether a setting holds a secret in clear text. A false alarm stops `sync --strict`, so the vaguer the name
/// is, the more the value must look like a secret.
/// </summary>
internal static partial class SecretSetting
{
    private const RegexOptions Spaced = RegexOptions.IgnorePatternWhitespace | RegexOptions.ExplicitCapture;

    private static readonly SearchValues<char> s_proseOrCode = SearchValues.Create(@" \()[]");

    public static bool IsPlain(string name, string value)
    {
        if (IsHarmless(name, value)) return false;

        // Translations, schemas and code also have fields that are called "password".
        if (name.Any(char.IsLower) && LabelOrCode().IsMatch(value)) return false;
        var words = WordsOf(name);
        if (CertainName().IsMatch(words)) return true;
        if (value.AsSpan().ContainsAny(s_proseOrCode)) return false;
        if (LikelyName().IsMatch(words) && value.Length >= 6 && !Identifier().IsMatch(value)) return true;
        return VagueName().IsMatch(words) && value.Length >= 10 && Generated().IsMatch(value);
    }

    /// <summary>Whether the setting only describes a secret, or stands for one.</summary>
    public static bool IsHarmless(string name, string value) =>
        DescribingName().IsMatch(WordsOf(name)) || IsStandIn(value);

    public static bool IsStandIn(string value) => Placeholder().IsMatch(value) || Reference().IsMatch(value);

    /// <summary>Both dbPassword2 and DB_PASSWORD become "db password".</summary>
    private static string WordsOf(string name) => WordBreak().Replace(name, " ").Trim().ToLowerInvariant();

    [GeneratedRegex("[^A-Za-z]+|(?<=[a-z])(?=[A-Z])")]
    private static partial Regex WordBreak();

    [GeneratedRegex("""
        ( pass(word|wd|phrase) | requirepass | masterauth | \b(bind|root)pw
        | \b(api|secret|private|secret\ access|signing|encryption|master)\ ?key
        | \b(api|app|auth|access|refresh|bot|client|jwt|session|cookie|webhook)\ ?(token|secret)
        | \b(db|database|mysql|pg|redis|smtp|mail|admin|root|user|default)\ ?(pass|pwd|pw)
        )$
        """, Spaced)]
    private static partial Regex CertainName();

    [GeneratedRegex(@"\b(secret|token|pass|pwd|pw|psk|credentials?|password\ (prod|production|staging|old|new))$", Spaced)]
    private static partial Regex LikelyName();

    [GeneratedRegex(@"\b(password|secret|token)s?\b | \ keys?$", Spaced)]
    private static partial Regex VagueName();

    [GeneratedRegex("""
        \ ( file|path|dir|url|uri|endpoint|host|port|(?<!secret\ )id|arn|name|ref|env|var|command|cmd|header|field|param|prefix
          | length|len|size|min|max|age|days|seconds|ttl|timeout|expiry|at|count|attempts|rounds|version|region
          | policy|regex|pattern|chars|hash|hasher|sha|checksum|algorithm|encoder|encryption|method|type|mode
          | provider|backend|required|enabled|label|hint|prompt|address )$
        | \b(public|pub|publishable|site|gpg|host|cache|sort|partition|primary|routing|idempotency|result|object)\ (api\ )?key$
        | ^(existing|use|require|allow|enable|show|hide|ask|has|is|forgot|reset|change|min|max|checksum|(next\ )?public)\x20
        | \b(proxy|fastcgi|uwsgi)\ pass$ | \b(tls|pull)\ secret$
        """, Spaced)]
    private static partial Regex DescribingName();

    /// <summary>No value, a switch, or a text that asks for the real value.</summary>
    [GeneratedRegex("""
        ^( \W* | -?\d\d? | true|false|yes|no|on|off|null|nil|none|undefined|unset|empty|n/a|required|optional|(en|dis)abled
         | ([a-z]+[-_])*x{3,} | todo|tbd|fixme|dummy|example|placeholder|redacted|not[-_\ ]?set
         | (please[-_\ ]?)?(change|replace|set|fill)[-_\ ]?(me|this|it|with|in)([-_\ ][-_\ a-z]*)?!?
         | your[-_\ a-z]+ | [-_\ a-z]+[-_\ ]here | <[^<>]*> | \[[\w\ -]*\] | __\w+__
         )$
        """, Spaced | RegexOptions.IgnoreCase | RegexOptions.CultureInvariant)]
    private static partial Regex Placeholder();

    [GeneratedRegex("""
          \$[{(] | \{\{ | \{% | <% | \#\{ | %[({]  # templates
        | ^( \$[A-Za-z_]\w* | \$\d | \$\$\w+ | %\S+% | %s | @[\w.]+@ | \{[\w.$:]*\}? | `.*` | [A-Z]+(_[A-Z]+)+ )$  # variables
        | ^![A-Za-z_]+\x20 | ^\*[a-z_-]+$  # tags and aliases of YAML
        | ^(~|\.\.?|%[a-z]|\$\w+|@)?/[a-z._-]+(/[\w./@-]*)?$ | ^[A-Z]:\\  # paths
        | ^[A-Za-z_.:]{3,}[(\[](['"$].*|.*[)\]])?$  # calls
        | ^\S+\.(pem|key|crt|json|txt|age|p12|jks|ya?ml)$
        | ^[a-z][a-z0-9+-]*://[^@]*$ | ^(file|env|vault|arn|ssm|secret|classpath): | ^projects/ | ^\$__  # other stores
        | ^-----BEGIN\x20 | ^ENC[\[(] | ^encrypted: | ^Ag[A-D][\w+/]{200}  # ciphertext
        | ^\$[a-z0-9-]{1,16}\$.{20} | ^\{[A-Za-z0-9-]+\}.{20} | ^SCRAM-  # hashes
        """, Spaced)]
    private static partial Regex Reference();

    [GeneratedRegex("""
        ^( ¿?\p{Lu}\p{Ll}+([\ ].*|[:?.]?) | \P{IsBasicLatin}+(\ .*)?
         | str|string|text|include|omit|same-origin|(files|compat)(\ .*)? | ([a-z]+_)*(password|token|key)
         | (is|must|can't|cannot|the|required)[\ |].*
         | [A-Za-z_]+(\.[A-Za-z_]+)+ | [\^~]?\d+\.\d+\.\d+
         )$
        """, Spaced)]
    private static partial Regex LabelOrCode();

    /// <summary>A name such as shop-tls-v2 or NextPageMarker, or a number.</summary>
    [GeneratedRegex(@"^( [-_./:]?[A-Za-z]{1,15}([-_./:]([A-Za-z]{1,15}|v?\d{1,4}))* | ([A-Z]?(?>[a-z]{2,}))+ | [\d.]+ )$", Spaced)]
    private static partial Regex Identifier();

    /// <summary>Digits and letters alternate, or form a long run.</summary>
    [GeneratedRegex(@"\d[A-Za-z]{1,8}\d | [A-Za-z0-9]{15}\d | \d[A-Za-z0-9]{15}", Spaced)]
    private static partial Regex Generated();
}
