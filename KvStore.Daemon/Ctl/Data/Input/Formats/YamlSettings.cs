using KvStore.Daemon.Input;
using YamlDotNet.Core;
using YamlDotNet.Core.Events;

namespace KvStore.Daemon.Ctl.Data.Input.Formats;

/// <summary>Reads one YAML document of settings. It resolves no types, so 1.10, 0027 and no stay as they are.</summary>
internal sealed class YamlSettings
{
    /// <summary>Each line of nested aliases can multiply the size of a document.</summary>
    private const int MaxAliasedNodes = 200_000;

    private const string CoreTag = "tag:yaml.org,2002:";

    private readonly string _text;
    private readonly Parser _parser;
    private readonly Dictionary<AnchorName, SettingNode> _anchors = [];
    private long _aliasedNodes;
    private long _nodes;

    private YamlSettings(string text) => (_text, _parser) = (text, new Parser(new StringReader(text)));

    private long Line => _parser.Current?.Start.Line ?? 1;

    /// <exception cref="FormatException">It names the line and the cause.</exception>
    public static void Read(string text, SettingList settings) => new YamlSettings(text).Document()?.AddTo(settings);

    private SettingNode? Document()
    {
        SettingNode? root = null;
        try
        {
            while (_parser.MoveNext())
            {
                if (_parser.Current is not DocumentStart || Next() is Scalar { Value: "", Style: ScalarStyle.Plain })
                    continue;
                root = root is null ? Node(depth: 0)
                    : throw LineMessages.Fault(Line, "a second document begins. Put each one into a file of its own");
            }
        }
        catch (YamlException e)
        {
            throw LineMessages.Fault(e.End.Line, $"not YAML: {e.Message.TrimEnd('.')}");
        }
        catch (Exception e) when (e is InvalidOperationException or ArgumentException or OverflowException)
        {
            // The parser has no error of its own for some mistakes, such as a bracket that is never closed.
            throw LineMessages.Fault(Line, "not YAML: check the quotes and brackets from here on");
        }

        return root;
    }

    private ParsingEvent Next() => _parser.MoveNext() ? _parser.Current! : throw new InvalidOperationException();

    private SettingNode Node(int depth)
    {
        if (depth > SettingNode.MaxDepth) throw LineMessages.Fault(Line, "it is nested too deeply");
        if (++_nodes > 4 * SettingList.MaxSettings) throw SettingList.TooMany(Line);
        if (_parser.Current is AnchorAlias alias) return Aliased(alias.Value);
        var start = _parser.Current as NodeEvent ?? throw new InvalidOperationException();
        if (!start.Tag.IsEmpty && start.Tag.Value.Replace(CoreTag, "", StringComparison.Ordinal) is var tag
                and not ("str" or "int" or "float" or "bool" or "timestamp" or "map" or "seq"))
        {
            throw LineMessages.Fault(
                Line, $"kvctl cannot evaluate the tag {JsonFields.Shown(tag)}. Write the value out, in quotes");
        }

        var node = start switch
        {
            Scalar scalar => SettingNode.Scalar(Line, scalar.Value, DoubtOf(scalar)),
            SequenceStart => List(depth),
            _ => Map(depth),
        };
        if (!start.Anchor.IsEmpty) _anchors[start.Anchor] = node;
        return node;
    }

    private SettingNode Aliased(AnchorName anchor)
    {
        if (!_anchors.TryGetValue(anchor, out var node))
            throw LineMessages.Fault(Line, "an alias has no finished anchor above it. Put a value with * in quotes");
        return (_aliasedNodes += node.Size) <= MaxAliasedNodes ? node
            : throw LineMessages.Fault(Line, $"the aliases repeat more than {MaxAliasedNodes} values. Use fewer");
    }

    private string? DoubtOf(Scalar scalar) => scalar switch
    {
        not { Style: ScalarStyle.Plain, Tag.IsEmpty: true } => null,
        { Value: "~" or "null" or "Null" or "NULL" } => SettingNode.NullDoubt,
        { Value: "" } when _text.AsSpan((int)Math.Min(scalar.End.Index, _text.Length)).TrimStart(" \t")
            is ['#', not (' ' or '\t' or '\r' or '\n'), ..] =>
            "the text from # on is a comment, so the value is empty. Put the value in quotes",
        _ => null,
    };

    private SettingNode List(int depth)
    {
        var list = SettingNode.List(Line);
        while (Next() is not SequenceEnd) list.Add(name: null, Node(depth + 1));
        return list;
    }

    private SettingNode Map(int depth)
    {
        var (map, merged) = (SettingNode.Map(Line), new List<SettingNode>());
        while (Next() is not MappingEnd)
        {
            var (line, isMerge) = (Line, _parser.Current is Scalar { Value: "<<", Style: ScalarStyle.Plain });
            var name = Node(depth + 1).Text
                ?? throw LineMessages.Fault(line, "a name is no text. If this is a template, render it first");
            Next();
            var value = Node(depth + 1);
            if (!isMerge) map.Add(name, value);
            else merged.AddRange(MapsOf(value, line));
        }

        if (merged.Count == 0) return map;

        // The map's own names win, and then those of the earlier merge.
        var names = map.Children!.Select(child => child.Name).ToHashSet();
        foreach (var (name, value) in merged.SelectMany(other => other.Children!))
            if (names.Add(name)) map.Add(name, value);
        return map;
    }

    private static List<SettingNode> MapsOf(SettingNode merge, long line)
    {
        List<SettingNode> maps = merge.IsList ? [.. merge.Children!.Select(child => child.Value)] : [merge];
        return maps.TrueForAll(map => map is { Children: not null, IsList: false }) ? maps
            : throw LineMessages.Fault(line, "<< merges only names with values");
    }
}
