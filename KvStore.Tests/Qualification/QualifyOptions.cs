using KvStore.Tests.Qualification.Hosts;
using KvStore.Tests.Qualification.Overload;
using KvStore.Tests.Qualification.Soak;
using KvStore.Tests.Qualification.Years;

namespace KvStore.Tests.Qualification;

/// <summary>The arguments of the qualify command, and the parts that they can name.</summary>
internal sealed record QualifyOptions(IReadOnlyList<string> Parts, int SoakMinutes)
{
    public const string Minutes = "--minutes";

    /// <summary>In the order of a full run. qualify.sh has the same list.</summary>
    private static readonly OrderedDictionary<string, Func<QualifyOptions, IPart>> s_parts = new()
    {
        ["years"] = _ => new YearsPart(),
        ["overload"] = _ => new OverloadPart(),
        ["arm64"] = _ => new Arm64Part(),
        ["boot"] = _ => new BootPart(),
        ["soak"] = options => new SoakPart(options.SoakMinutes),
    };

    public static string Usage => $"usage: qualify [{string.Join(" | ", s_parts.Keys)}]... [{Minutes} N]";

    /// <exception cref="FormatException">The message says what is wrong.</exception>
    public static QualifyOptions Parse(params string[] arguments)
    {
        var parts = new List<string>();
        var minutes = SoakPart.FullMinutes;
        for (var i = 0; i < arguments.Length; i++)
        {
            if (s_parts.ContainsKey(arguments[i])) parts.Add(arguments[i]);
            else if (arguments[i] != Minutes) throw new FormatException($"there is no part '{arguments[i]}'");
            else if (!int.TryParse(arguments.ElementAtOrDefault(++i), out minutes) || minutes is < 3 or > 9999)
                throw new FormatException($"{Minutes} needs a number from 3 to 9999");
        }

        if (parts.Count == 0) parts.AddRange(s_parts.Keys);
        if (arguments.Contains(Minutes) && !parts.Contains("soak"))
            throw new FormatException($"{Minutes} applies only to soak");
        return new QualifyOptions([.. parts.Distinct()], minutes);
    }

    public IPart Create(string part) => s_parts[part](this);

    /// <summary>Returns the arguments that run only this part.</summary>
    public string[] ArgumentsOf(string part) => part == "soak" ? [part, Minutes, $"{SoakMinutes}"] : [part];
}
