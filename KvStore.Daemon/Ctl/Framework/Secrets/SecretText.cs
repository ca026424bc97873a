using System.Buffers;
using System.Text;
using System.Text.RegularExpressions;

namespace KvStore.Daemon.Ctl.Framework.Secrets;

/// <summary>Finds secrets in clear text in the usual formats of configuration, without knowing the format.</summary>
internal static partial class SecretText
{
    private const RegexOptions Spaced =
        RegexOptions.IgnorePatternWhitespace | RegexOptions.ExplicitCapture | RegexOptions.Multiline;

    private const string Name = @"(?<name>(?>[\w.-]{1,100}))";

    private const string Quoted = """ "(?<value>[^"\n]{0,4096})" | '(?<value>[^'\n]{0,4096})' """;

    /// <summary>The rest of a field. It is not consumed, because it may have further settings.</summary>
    private const string Value =
        $$"""(?={{Quoted}} | (?<value>[^\s"'\\;,&=\#{\[]((?!\ \#|\ *\}[\s,]|\ *\}$)[^\n;,&"]){0,255}))""";

    private static readonly SearchValues<string> s_hints = SearchValues.Create(
        ["pass", "pw", "psk", "secret", "token", "key", "credential", "auth", "@", "ghp_", "_pat_", "glpat-", "xox", "_live_"],
        StringComparison.OrdinalIgnoreCase);

    public static bool HasSecret(string text)
    {
        var lines = HintedLines(text);
        return Credential().Matches(lines).Any(match => !IsExample(ValueOf(match)))
            || Setting().Matches(lines).Any(IsSecret);
    }

    /// <summary>The patterns are slow, so they get only each line with a hint and the next one, without comments.</summary>
    private static string HintedLines(string text)
    {
        var lines = new StringBuilder();
        var followsHint = false;
        foreach (var whole in text.AsSpan().EnumerateLines())
        {
            var line = whole.Trim();
            if (line is ['#' or ';', ..] or ['/', '/', ..] or ['<', '!', ..]) continue;
            var hasHint = line.ContainsAny(s_hints);
            if (hasHint || followsHint) lines.Append(line).Append('\n');
            followsHint = hasHint;
        }

        return lines.ToString();
    }

    private static bool IsSecret(Match setting) => setting.Groups["name"].ValueSpan.ContainsAny(s_hints)
        && SecretSetting.IsPlain(setting.Groups["name"].Value, ValueOf(setting));

    private static string ValueOf(Match match) => match.Groups["value"].Value.Trim();

    private static bool IsExample(string password) => password == "PASSWORD" || SecretSetting.IsStandIn(password);

    [GeneratedRegex($$"""
          (^-\ +|[{,]\ *"|^"|\b)(name|key)"?[:=]\ *["']? {{Name}} ["']?,?\s* "?value"?[:=]\ * {{Value}}  # Kubernetes and .NET
        | (?<![\w.{-]) {{Name}} ["']? (=|[\ \t]*=>[\ \t]*|[\ \t]+=[\ \t]*) {{Value}}  # env, INI, TOML, connection strings
        | (^(-\ +)? | (?<!\$)[{,]\ *) ["']? {{Name}} (["']\ *:|\ *:[\ \t]) [\ \t]*
          ([|>][+-]?\n(?![\w-]+:\s) | &\w+\ +)? {{Value}}  # YAML and JSON
        | < {{Name}} > (?<value>[^<]{1,256}) </  # XML
        | \bdefine\(\ *["'] {{Name}} ["'],\ * {{Value}}  # PHP
        | ^(?<name>requirepass|masterauth|password|bindpw|rootpw) [\ \t]+ (?=\S+$) {{Value}}
        """, Spaced)]
    private static partial Regex Setting();

    /// <summary>What is a secret under any name: the password of a URL or a DSN, a header, or a vendor's token.</summary>
    [GeneratedRegex("""
          ://[\w.%+@-]{0,256}: (?!\d+[?,;]) (?<value>[^\s/@"]{1,256}) @
        | \w: (?<value>[^\s:@]{1,256}) @(tcp|unix)\(
        | Authorization["':=\ ]{1,5}(Bearer|Basic)\ (?<value>[\w.+/=-]{12,256})
        | \b(ghp_|github_pat_|glpat-|xox[bp]-|[sr]k_live_) (?<value>[\w-]{20,256})
        """, Spaced)]
    private static partial Regex Credential();
}
