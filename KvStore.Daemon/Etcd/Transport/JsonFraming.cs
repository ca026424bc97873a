using System.Buffers;
using System.Buffers.Text;
using System.Text;
using System.Text.Json;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using KvStore.Core.Node.Etcd;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Etcd.Transport;

/// <summary>The messages of the JSON gateway: objects, one after the other. Fields have the names of the .proto file, and 64-bit numbers are strings.</summary>
internal sealed class JsonFraming : IMessageFraming
{
    /// <summary>The largest request in base64, and room for its syntax.</summary>
    private const int MaxMessageBytes = 3 << 20;

    /// <summary>Each level of a transaction has three.</summary>
    private const int MaxDepth = 100;

    /// <summary>Each operation of a transaction has two. A decoded object takes many times the size of its text.</summary>
    private const int MaxObjects = (2 * TxnSize.MaxOperations) + 1;

    /// <summary>A multiple of three, so that only the last piece of a value has padding in base64.</summary>
    private const int PieceBytes = 12 << 10;

    private static readonly JsonParser s_strict = new(JsonParser.Settings.Default);
    private static readonly JsonParser s_lenient = new(JsonParser.Settings.Default.WithIgnoreUnknownFields(true));
    private static readonly JsonFormatter s_formatter = new(JsonFormatter.Settings.Default.WithPreserveProtoFieldNames(true));

    /// <summary>The names of the 64-bit fields. No request has a field of another type with such a name.</summary>
    private static readonly HashSet<string> s_wideFields =
    [
        .. RangeRequest.Descriptor.File.MessageTypes.SelectMany(type => type.Fields.InDeclarationOrder())
            .Where(field => field.FieldType is FieldType.Int64 or FieldType.UInt64)
            .SelectMany(field => (string[])[field.Name, field.JsonName]),
    ];

    private StringState _strings;
    private int _depth;
    private int _bytes;
    private int _objects;

    public bool IsBetweenMessages => _depth == 0;

    /// <summary>Returns a message without spaces, as etcd does, because scripts search the text.</summary>
    public static Memory<byte> Format(IMessage message)
    {
        var text = Encoding.UTF8.GetBytes(s_formatter.Format(message));
        var (strings, length) = (default(StringState), 0);
        foreach (var letter in text)
            if (strings.Take(letter) || letter != ' ') text[length++] = letter;
        return text.AsMemory(0, length);
    }

    /// <summary>
    /// Returns the text of <see cref="Format"/> in pieces, each of which is valid until the next. Formatting a large
    /// value at once would allocate nine times its size.
    /// </summary>
    public static IEnumerable<ReadOnlyMemory<byte>> FormatInPieces(KeyValue record)
    {
        if (record.Value.Length <= PieceBytes)
        {
            yield return Format(record);
            yield break;
        }

        var head = Format(new KeyValue(record) { Value = ByteString.Empty, Lease = 0 });
        yield return (byte[])[.. head.Span[..^1], .. ",\"value\":\""u8];
        var piece = new byte[Base64.GetMaxEncodedToUtf8Length(PieceBytes)];
        for (var at = 0; at < record.Value.Length; at += PieceBytes)
        {
            var length = Math.Min(PieceBytes, record.Value.Length - at);
            Base64.EncodeToUtf8(record.Value.Span.Slice(at, length), piece, out _, out var written);
            yield return piece.AsMemory(0, written);
        }

        yield return record.Lease == 0
            ? (byte[])[.. "\"}"u8]
            : [.. "\","u8, .. Format(new KeyValue { Lease = record.Lease }).Span[1..]];
    }

    public int Take(ReadOnlySpan<byte> next, out bool isComplete)
    {
        var taken = 0;
        for (isComplete = false; !isComplete && taken < next.Length; taken++)
        {
            var letter = next[taken];
            if (_depth == 0 && letter != '{' && !" \t\r\n"u8.Contains(letter)) throw Malformed("a request is a JSON object");
            if (_strings.Take(letter)) continue;
            if (letter is (byte)'{' or (byte)'[' && ++_depth > MaxDepth) throw Malformed("the request is nested too deeply");
            if (letter == '{' && ++_objects > MaxObjects) throw EtcdException.TooManyOperations;
            isComplete = letter is (byte)'}' or (byte)']' && --_depth == 0;
        }

        if ((_bytes += taken) > MaxMessageBytes) throw EtcdException.TooLarge;
        if (isComplete) _bytes = _objects = 0;
        return taken;
    }

    /// <summary>Unknown fields are ignored, as in etcd. The parser would then ignore a misspelt enum value too, so it is strict at first.</summary>
    public T Parse<T>(ReadOnlySpan<byte> message)
        where T : IMessage<T>, new()
    {
        var text = WithWideNumbersQuoted(message);
        try
        {
            try
            {
                return s_strict.Parse<T>(text);
            }
            catch (InvalidProtocolBufferException unknown) when (unknown.Message.StartsWith("Unknown field", StringComparison.Ordinal))
            {
                return s_lenient.Parse<T>(text);
            }
        }
        catch (Exception malformed) when (malformed is InvalidProtocolBufferException or InvalidJsonException or FormatException or OverflowException)
        {
            throw Malformed(malformed.Message);
        }
    }

    /// <summary>Protobuf's parser rounds a number to a double, but reads a string exactly.</summary>
    private static string WithWideNumbersQuoted(ReadOnlySpan<byte> message)
    {
        var reader = new Utf8JsonReader(message, new JsonReaderOptions { MaxDepth = MaxDepth });
        using var text = new FrameBuffer();
        var (copied, isWide) = (0, false);
        try
        {
            while (reader.Read())
            {
                if (isWide && reader.TokenType == JsonTokenType.Number)
                {
                    text.Write(message[copied..(int)reader.TokenStartIndex]);
                    text.Write<byte>([(byte)'"', .. reader.ValueSpan, (byte)'"']);
                    copied = (int)reader.BytesConsumed;
                }

                isWide = reader.TokenType == JsonTokenType.PropertyName && s_wideFields.Contains(reader.GetString()!);
            }
        }
        catch (Exception malformed) when (malformed is JsonException or InvalidOperationException)
        {
            throw Malformed(malformed.Message);
        }

        if (copied == 0) return Encoding.UTF8.GetString(message);
        text.Write(message[copied..]);
        return Encoding.UTF8.GetString(text.Written);
    }

    private static EtcdException Malformed(string reason) => new(GrpcCode.InvalidArgument, reason.Length > 200 ? $"{reason[..200]}..." : reason);

    private struct StringState
    {
        private bool _isInside;
        private bool _isEscaped;

        /// <summary>Takes the next byte of a JSON text, and returns whether it lies in a string.</summary>
        public bool Take(byte letter)
        {
            if (!_isEscaped && letter == '"') _isInside = !_isInside;
            _isEscaped = _isInside && !_isEscaped && letter == '\\';
            return _isInside;
        }
    }
}
