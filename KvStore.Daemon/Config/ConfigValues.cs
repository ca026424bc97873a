using System.Globalization;
using System.Net;
using KvStore.Daemon.Notation;
using KvStore.Protocol.Links;

namespace KvStore.Daemon.Config;

/// <summary>Turns texts into numbers and addresses; every refusal names the key, the text, its origin and what would be right.</summary>
internal static class ConfigValues
{
    public static int Count(ConfigValue value, int least, int most)
    {
        if (int.TryParse(value.Text, NumberStyles.None, CultureInfo.InvariantCulture, out var number) && number >= least && number <= most) return number;
        throw Refuse(value, $"a whole number from {least} to {most}");
    }

    public static bool Switch(ConfigValue value) => value.Text.ToLowerInvariant() switch
    {
        "true" => true,
        "false" => false,
        _ => throw Refuse(value, "true or false"),
    };

    public static string OneOf(ConfigValue value, params string[] words) =>
        words.Contains(value.Text) ? value.Text : throw Refuse(value, string.Join(" or ", words));

    public static long Bytes(ConfigValue value, long least, long most)
    {
        if (SizeText.TryParse(value.Text, out var bytes) && bytes >= least && bytes <= most) return bytes;
        throw Refuse(value, $"a size from {SizeText.Format(least)} to {SizeText.Format(most)}, such as {value.Setting.Default}");
    }

    public static int Milliseconds(ConfigValue value, int least, int most) => (int)Milliseconds(value, least, (long)most);

    public static long Milliseconds(ConfigValue value, long least, long most)
    {
        if (DurationText.TryParse(value.Text, out var milliseconds) && milliseconds >= least && milliseconds <= most) return milliseconds;
        throw Refuse(value, $"a duration from {DurationText.Format(least)} to {DurationText.Format(most)}, such as {value.Setting.Default}");
    }

    public static HostPort Address(ConfigValue value) =>
        HostPort.TryParse(value.Text, out var address) ? address : throw Refuse(value, "HOST:PORT with a port from 1 to 65535");

    /// <summary>1 to 64 letters, digits, dots, hyphens and underscores: safe in tables, labels and file names.</summary>
    public static string Name(ConfigValue value, bool mayBeEmpty)
    {
        var text = value.Text;
        return IsName(text) || (text.Length == 0 && mayBeEmpty) ? text : throw Refuse(value, NameRule);
    }

    internal const string NameRule = "1 to 64 letters, digits, dots, hyphens or underscores";

    internal static bool IsName(string text) => text.Length is > 0 and <= 64 && text.All(c => char.IsAsciiLetterOrDigit(c) || c is '.' or '-' or '_');

    /// <summary>Different zones, separated by commas or spaces.</summary>
    internal static string[] Zones(ConfigValue value) =>
        ListOf(value) is var zones && Array.TrueForAll(zones, IsName) && zones.Distinct().Count() == zones.Length
            ? zones
            : throw Refuse(value, $"different zones, separated by commas, each of {NameRule}");

    /// <summary>Host names or "*", separated by commas or spaces.</summary>
    public static string[] HostNames(ConfigValue value)
    {
        var names = ListOf(value);
        return Array.TrueForAll(names, name => name == "*" || HostPort.TryParse($"{name}:1", out _))
            ? names
            : throw Refuse(value, "host names without ports, separated by commas, or * for every name");
    }

    /// <summary>Host names, wildcards such as *.example.com, and IP addresses, separated by commas or spaces.</summary>
    public static string[] CertificateNames(ConfigValue value)
    {
        var names = ListOf(value);
        return Array.TrueForAll(names, name => IsAddress(name) || IsDnsName(name.StartsWith("*.", StringComparison.Ordinal) ? name[2..] : name))
            ? names
            : throw Refuse(value, "ASCII host names or IP addresses without ports, separated by commas, such as kv.example.com, *.kv.example.com, 10.0.0.9");
    }

    /// <summary>Stricter than the parser, which takes "7402" and "10.1" as IPv4 addresses, and drops the port of "[::1]:7402".</summary>
    public static bool IsAddress(string text) =>
        IPAddress.TryParse(text, out var address) && (text.Contains(':') ? !text.Contains('[') : address.ToString() == text);

    /// <summary>Whether a certificate can hold the name. A last label of digits alone is a mistyped IP address.</summary>
    public static bool IsDnsName(string name)
    {
        const int longestName = 253;
        const int longestLabel = 63;
        var labels = name.Split('.');
        return name.Length <= longestName
            && !labels[^1].All(char.IsAsciiDigit)
            && Array.TrueForAll(labels, label => label.Length is > 0 and <= longestLabel && label.All(c => char.IsAsciiLetterOrDigit(c) || c is '-' or '_'));
    }

    public static ConfigException Refuse(ConfigValue value, string wanted) =>
        new($"{value.Setting.Key} = \"{ConfigText.Excerpt(value.Text)}\" (from {value.Place}) cannot be used: it must be {wanted}");

    public static string[] ListOf(ConfigValue value) => value.Text.Split([',', ' ', '\t'], StringSplitOptions.RemoveEmptyEntries);
}
