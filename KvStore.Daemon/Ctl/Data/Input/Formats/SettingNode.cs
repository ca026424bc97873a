using System.Globalization;
using KvStore.Daemon.Input;

namespace KvStore.Daemon.Ctl.Data.Input.Formats;

/// <summary>A value in JSON or YAML: a scalar, or names with values. The names of a list are its positions.</summary>
internal sealed class SettingNode(long line)
{
    public const int MaxDepth = 64;

    public const string NullDoubt =
        "null stays text, as it is written. Put the value that you mean in quotes, or remove it";

    private const string ListDoubt =
        "a list becomes keys that end with /0, /1 and so on. Name its items, or write it as one text in quotes";

    /// <summary>A scalar as it is written, without its quotes and escapes.</summary>
    public string? Text { get; private init; }

    public List<(string Name, SettingNode Value)>? Children { get; private init; }

    public bool IsList { get; private init; }

    /// <summary>The number of nodes from here down. One that is reached in several ways counts for each.</summary>
    public long Size { get; private set; } = 1;

    private string? Doubt { get; init; }

    private long Line => line;

    public static SettingNode Scalar(long line, string text, string? doubt = null) =>
        new(line) { Text = text, Doubt = doubt };

    public static SettingNode Map(long line) => new(line) { Children = [] };

    public static SettingNode List(long line) => new(line) { Children = [], IsList = true, Doubt = ListDoubt };

    /// <param name="name">Null in a list.</param>
    public void Add(string? name, SettingNode value)
    {
        if (name is "") throw LineMessages.Fault(value.Line, "a name is empty");
        Children!.Add((name ?? Children.Count.ToString(CultureInfo.InvariantCulture), value));
        if ((Size += value.Size) > 2 * SettingList.MaxSettings) throw SettingList.TooMany(value.Line);
    }

    /// <summary>Adds each scalar of a whole document, under the names above it, which / joins.</summary>
    /// <exception cref="FormatException">It names the line and the cause.</exception>
    public void AddTo(SettingList settings)
    {
        if (Children is null || IsList)
        {
            throw LineMessages.Fault(
                line, $"expected names with values, but found {(IsList ? "a list" : "one value")}. "
                + "Records in JSON need 'kvctl import' without --format");
        }

        if (Children is [("key", _), ("value", _)] or [("schema", { Text: ['k', 'v', 'd', '.', ..] }), ..])
            settings.Doubts.Add(line, "the fields of a record become settings. Import it as JSON, without --format");
        AddChildren("", settings);
    }

    private void AddChildren(string parent, SettingList settings)
    {
        var last = new Dictionary<string, SettingNode>(Children!.Count);
        foreach (var (name, value) in Children)
        {
            if (last.TryGetValue(name, out var earlier) && (value.Text is null || value.Text != earlier.Text))
                settings.DoubtRepeat(value.Line, parent + name);
            last[name] = value;
        }

        foreach (var (name, value) in last)
        {
            var path = parent + name;
            settings.RequireName(value.Line, path);
            if (value.Doubt is { } doubt) settings.Doubts.Add(value.Line, $"{JsonFields.Shown(path)}: {doubt}");
            if (value.Text is { } text) settings.Add(value.Line, path, text);
            else value.AddChildren($"{path}/", settings);
        }
    }
}
