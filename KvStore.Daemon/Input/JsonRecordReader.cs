using System.Text;

namespace KvStore.Daemon.Input;

/// <summary>
/// Reads the JSON objects of an input of any length, and holds one at a time. They may follow one another, on any number of lines, or in arrays, or
/// in the `kvs` of a response of etcd. The input may be in any form that <see cref="TextInput"/> knows.
/// </summary>
/// <param name="maxBytes">The maximum size of one object, and of the whitespace between two.</param>
/// <param name="example">An object, for messages.</param>
/// <param name="opensEtcdResponses">Otherwise such a response is an object like any other.</param>
internal sealed class JsonRecordReader(TextWindow input, int maxBytes, string example, bool opensEtcdResponses = false)
{
    private const int End = -1;

    /// <summary>The number of bytes in which the first field of an etcd response is looked for.</summary>
    private const int LookaheadBytes = 256;

    private readonly TextWindow _text = input;
    private Place _place;
    private bool _isInResponse;

    /// <summary>The length of the record that was returned last. It stays in the window until the next call.</summary>
    private int _recordBytes;

    public JsonRecordReader(Stream input, int maxBytes, string example, bool opensEtcdResponses = false)
        : this(new TextWindow(input), maxBytes, example, opensEtcdResponses)
    {
    }

    private enum Place
    {
        Outside,
        BeforeFirstElement,
        BehindElement,
        BeforeFirstField,
        BehindField,
    }

    /// <summary>Where the last record begins, or the fault is, in bytes of the text as UTF-8. Every record before has been returned.</summary>
    public long Position => _text.Position;

    /// <summary>Whether a response of etcd has said that it lacks keys.</summary>
    public bool IsEtcdResponsePartial { get; private set; }

    /// <summary>Gets the revision in each header of a response of etcd, as an <see cref="EtcdNumber"/>.</summary>
    public Action<long>? OnEtcdHeader { get; init; }

    /// <summary>Gets the records before the offset, unless <see cref="HasUnreadLines"/>.</summary>
    public Action<JsonRecord>? OnSkipped { get; init; }

    /// <summary>Whether the lines before the offset were passed over unread.</summary>
    public bool HasUnreadLines { get; private set; }

    private static ReadOnlySpan<byte> ByteOrderMark => [0xEF, 0xBB, 0xBF];

    /// <summary>The first record that begins at or after an offset; null if there is none. Call it once, before <see cref="NextAsync"/>.</summary>
    /// <exception cref="FormatException">It names the line and the cause.</exception>
    public async Task<JsonRecord?> FirstAsync(long offset, CancellationToken cancellation)
    {
        // Lines are passed over unread, so that an offset can also lead past a broken one. In a list, only reading it tells how deep the offset lies.
        HasUnreadLines = offset > 0 && await PeekAsync(cancellation) != '[' && !await IsAtResponseAsync(cancellation);
        if (HasUnreadLines) await _text.SkipToAsync(offset, cancellation);
        var record = await NextAsync(cancellation);
        for (; record is { } skipped && Position < offset; record = await NextAsync(cancellation))
            OnSkipped?.Invoke(skipped);
        return record;
    }

    /// <summary>The next record; null at the end.</summary>
    /// <exception cref="FormatException">It names the line and the cause.</exception>
    public async ValueTask<JsonRecord?> NextAsync(CancellationToken cancellation)
    {
        _text.Advance(_recordBytes);
        _recordBytes = 0;
        while (true)
        {
            var next = await PeekAsync(cancellation);
            switch (_place, next)
            {
                case (Place.Outside, End):
                    return null;
                case (Place.Outside, '['):
                    Enter(Place.BeforeFirstElement);
                    break;
                case (Place.Outside, ','):
                    throw _text.Failure("not JSON: a comma stands between records that are not in an array; remove the commas, or put [ ] around the records");
                case (Place.Outside, _):
                    if (!await IsAtResponseAsync(cancellation)) return await RecordAsync(cancellation);
                    _isInResponse = true;
                    Enter(Place.BeforeFirstField);
                    break;
                case (Place.BeforeFirstElement or Place.BehindElement, ']'):
                    Enter(_isInResponse ? Place.BehindField : Place.Outside);
                    break;
                case (Place.BeforeFirstElement or Place.BehindElement, _):
                    if (_place == Place.BehindElement) await CommaAsync(']', cancellation);
                    _place = Place.BehindElement;
                    return await RecordAsync(cancellation);
                case (_, '}'):
                    _isInResponse = false;
                    Enter(Place.Outside);
                    break;
                default:
                    if (_place == Place.BehindField) await CommaAsync('}', cancellation);
                    await ResponseFieldAsync(cancellation);
                    break;
            }
        }
    }

    private void Enter(Place place)
    {
        _text.Advance(1);
        _place = place;
    }

    private async ValueTask<JsonRecord> RecordAsync(CancellationToken cancellation)
    {
        await ExpectAsync('{', $"an object such as {example}", cancellation);
        _recordBytes = await ValueAsync(cancellation);
        return new JsonRecord(_text.Bytes[.._recordBytes], _text.Line, _isInResponse, _place == Place.BehindElement);
    }

    private async ValueTask CommaAsync(char closing, CancellationToken cancellation)
    {
        await ExpectAsync(',', closing == ']' ? "',' or ']'" : "',' or '}'", cancellation);
        var line = _text.Line;
        _text.Advance(1);
        if (await PeekAsync(cancellation) == closing)
            throw new FormatException($"line {line}: not JSON: a comma stands before the closing '{closing}'; remove it");
    }

    /// <summary>Enters `kvs`, or passes over another field.</summary>
    private async Task ResponseFieldAsync(CancellationToken cancellation)
    {
        await ExpectAsync('"', "a field name in double quotes", cancellation);
        var length = await ValueAsync(cancellation);
        var name = _text.Bytes.Span[1..(length - 1)];
        var (isList, isMore) = (name.SequenceEqual("kvs"u8), name.SequenceEqual("more"u8));
        var isHeader = name.SequenceEqual("header"u8);
        if (!IsResponseField(name))
            throw _text.Failure($"a response of etcd has no field \"{JsonFields.Shown(Encoding.UTF8.GetString(name))}\": header, kvs, more, count");
        _text.Advance(length);
        await ExpectAsync(':', "':'", cancellation);
        _text.Advance(1);
        var first = await PeekAsync(cancellation);
        if (isList)
        {
            await ExpectAsync('[', "the list of keys", cancellation);
            Enter(Place.BeforeFirstElement);
            return;
        }

        IsEtcdResponsePartial |= isMore && first == 't';
        length = await ValueAsync(cancellation);
        if (isHeader) OnEtcdHeader?.Invoke(EtcdNumber.OfHeader(_text.Bytes[..length]));
        _text.Advance(length);
        _place = Place.BehindField;
    }

    private async ValueTask<bool> IsAtResponseAsync(CancellationToken cancellation)
    {
        if (!opensEtcdResponses || _text.Bytes.Span is not [(byte)'{', ..]) return false;
        while (true)
        {
            if (BeginsResponse(_text.Bytes.Span[..Math.Min(_text.Bytes.Length, LookaheadBytes)]) is { } answer) return answer;
            if (_text.Bytes.Length >= LookaheadBytes || !await _text.FillAsync(_text.Bytes.Length + 1, cancellation)) return false;
        }
    }

    /// <summary>Null if the name of the first field is not complete.</summary>
    private static bool? BeginsResponse(ReadOnlySpan<byte> text)
    {
        var rest = text[1..].TrimStart(JsonSyntax.Whitespace);
        if (rest is not [(byte)'"', .. var name]) return rest.IsEmpty ? null : false;
        return name.IndexOf((byte)'"') is >= 0 and var end ? IsResponseField(name[..end]) : null;
    }

    private static bool IsResponseField(ReadOnlySpan<byte> name) =>
        name.SequenceEqual("header"u8) || name.SequenceEqual("kvs"u8) || name.SequenceEqual("more"u8) || name.SequenceEqual("count"u8);

    /// <summary>Brings the next value into the window, and returns its length.</summary>
    private async ValueTask<int> ValueAsync(CancellationToken cancellation)
    {
        while (true)
        {
            var held = _text.Bytes.Length;
            if (JsonSyntax.LengthOfValue(_text.Bytes.Span, _text.Line) is > 0 and var length) return length;
            if (held > maxBytes) throw _text.Failure($"the record has more than {maxBytes} bytes, which no valid record has");

            // Each attempt reads the value from its beginning. Doubling keeps the work for a large one linear.
            // The last step is longer, because the old window and the new one take memory together.
            var wanted = held < TextWindow.InitialBytes / 2 ? held + 1 : held < maxBytes / 4 ? 2 * held : maxBytes + 1;
            if (!await _text.FillAsync(wanted, cancellation))
                throw _text.Failure("not JSON: the input ends before this record is closed; it may be truncated");
        }
    }

    private async ValueTask ExpectAsync(char wanted, string expected, CancellationToken cancellation)
    {
        var next = await PeekAsync(cancellation);
        if (next == End) throw _text.Failure($"not JSON: expected {expected}, but the input ends; it may be truncated");
        if (next != wanted) throw _text.Failure(JsonSyntax.Unexpected(_text.Bytes.Span, expected));
    }

    /// <summary>Passes over whitespace and byte order marks: files that were joined have several. Returns the next byte, and leaves it in the window.</summary>
    private async ValueTask<int> PeekAsync(CancellationToken cancellation)
    {
        for (var start = Position; Position - start <= maxBytes;)
        {
            if (_text.Bytes.IsEmpty && !await _text.FillAsync(1, cancellation)) return End;
            var blanks = _text.Bytes.Span.IndexOfAnyExcept(JsonSyntax.Whitespace);
            _text.Advance(blanks < 0 ? _text.Bytes.Length : blanks);
            if (blanks < 0) continue;

            // A message shows the whole character, too.
            if (_text.Bytes.Span[0] >= 0x80) await _text.FillAsync(4, cancellation);
            if (!_text.Bytes.Span.StartsWith(ByteOrderMark)) return _text.Bytes.Span[0];
            _text.Advance(ByteOrderMark.Length);
        }

        throw _text.Failure($"the input has more than {maxBytes} bytes of whitespace in a row");
    }
}
