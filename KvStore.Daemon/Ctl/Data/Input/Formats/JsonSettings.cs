using System.Text;
using System.Text.Json;

namespace KvStore.Daemon.Ctl.Data.Input.Formats;

/// <summary>Reads one JSON object of settings. Such files often have comments and trailing commas.</summary>
internal ref struct JsonSettings
{
    private readonly ReadOnlySpan<byte> _text;
    private Utf8JsonReader _reader;
    private int _counted;
    private long _line = 1;

    private JsonSettings(ReadOnlySpan<byte> text)
    {
        _text = text;
        _reader = new Utf8JsonReader(text, Options);
    }

    public static JsonReaderOptions Options => new()
    {
        CommentHandling = JsonCommentHandling.Skip,
        AllowTrailingCommas = true,
        AllowMultipleValues = true,
        MaxDepth = SettingNode.MaxDepth + 2,
    };

    /// <exception cref="FormatException">It names the line and the cause.</exception>
    public static void Read(string text, SettingList settings)
    {
        var json = new JsonSettings(Encoding.UTF8.GetBytes(text));
        json.Document()?.AddTo(settings);
    }

    private SettingNode? Document()
    {
        try
        {
            if (!Next()) return null;
            var root = Node();
            return !Next() ? root : throw LineMessages.Fault(
                _line, "settings are one object, but more follows it. Records need the fields \"key\" and \"value\"");
        }
        catch (JsonException e)
        {
            // The library's message may quote a value.
            throw LineMessages.Fault(
                e.LineNumber + 1 ?? _line,
                $"not JSON at byte {e.BytePositionInLine + 1} of the line. Check the quotes, backslashes, commas and "
                + "brackets up to there; the input may also be truncated");
        }
        catch (InvalidOperationException)
        {
            throw LineMessages.Fault(_line, "a \\u escape is half of a surrogate pair");
        }
    }

    private bool Next()
    {
        if (!_reader.Read()) return false;
        _line += _text[_counted..(int)_reader.TokenStartIndex].Count((byte)'\n');
        _counted = (int)_reader.TokenStartIndex;
        return true;
    }

    private SettingNode Node()
    {
        if (_reader.CurrentDepth > SettingNode.MaxDepth) throw LineMessages.Fault(_line, "it is nested too deeply");
        var kind = _reader.TokenType;
        if (kind == JsonTokenType.String) return SettingNode.Scalar(_line, _reader.GetString()!);
        if (kind is not (JsonTokenType.StartObject or JsonTokenType.StartArray))
        {
            var written = Encoding.UTF8.GetString(_reader.ValueSpan);
            return SettingNode.Scalar(_line, written, kind == JsonTokenType.Null ? SettingNode.NullDoubt : null);
        }

        var node = kind == JsonTokenType.StartArray ? SettingNode.List(_line) : SettingNode.Map(_line);
        while (NextInside() is not (JsonTokenType.EndObject or JsonTokenType.EndArray))
        {
            var name = node.IsList ? null : _reader.GetString();
            if (name is not null) NextInside();
            node.Add(name, Node());
        }

        return node;
    }

    private JsonTokenType NextInside() =>
        Next() ? _reader.TokenType : throw LineMessages.Fault(_line, "not JSON: the input ends; it may be truncated");
}
