using System.IO.Compression;
using System.Text;
using KvStore.Daemon.Input;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Data;

/// <summary>The forms in which people save JSON. Most inputs are read twice: at once, and a byte at a time.</summary>
internal sealed class JsonRecordReaderTests
{
    private const string Lines = "{\"k\":\"é\"}\n{\"k\":\"😀\"}\n";

    [TestCase("{'k':'a'}\n{'k':'b'}", "1:a 2:b")]
    [TestCase("\r\n{'k':'a'}\r\n\r\n {'k':'b'} \r\n", "2:a 4:b")]
    [TestCase("{'k':'a'}{'k':'b'}", "1:a 1:b")]
    [TestCase("{\n  'k': 'a'\n}\n{\n  'k': '}'\n}\n", "1:a 4:}")]
    [TestCase("[{'k':'a'},{'k':'b'}]", "1:a 1:b")]
    [TestCase("[\n\t{\n'k':'a'},\n{'k':'b'}\n]\n[]\n[{'k':'c'}]", "2:a 4:b 7:c")]
    [TestCase("\uFEFF{'k':'a'}\n\uFEFF{'k':'b'}\n", "1:a 2:b")]
    [TestCase("{'header':{'revision':3},'kvs':[{'k':'a'},{'k':'b'}],'count':2}\n{'header':{}}\n{'k':'c'}", "1:a 1:b 3:c")]
    [TestCase("{\n 'count': 1,\n 'header': {},\n 'kvs': [\n  {'k':'a'}\n ],\n 'more': false\n}", "5:a")]
    [TestCase("", "")]
    [TestCase("\uFEFF \n", "")]
    public async Task Records_are_found_with_their_lines(string text, string expected)
    {
        foreach (var input in Streams(Json(text))) (await ReadAsync(input)).ShouldBe(expected);
    }

    [Test]
    public async Task Unicode_with_a_byte_order_mark_and_gzip_give_the_same_records()
    {
        foreach (var encoding in (Encoding[])[Encoding.UTF8, Encoding.Unicode, Encoding.BigEndianUnicode, Encoding.UTF32, new UTF32Encoding(true, true)])
        {
            var bytes = encoding.GetBytes('\uFEFF' + Lines);
            foreach (var input in Streams(bytes).Concat(Streams(Gzip(bytes))))
                (await ReadAsync(input)).ShouldBe("1:é 2:😀", encoding.WebName);
        }

        foreach (var input in Streams([.. Gzip(Json("{'k':'a'}\n")), .. Gzip(Json("{'k':'b'}\n"))])) (await ReadAsync(input)).ShouldBe("1:a 2:b");
    }

    [TestCase("{'k':'a'}\n\n{'k':'c',}", "line 3: not JSON: a comma stands before the closing '}'; remove it")]
    [TestCase("{\n'k':'c',\n}", "line 3, in the record that begins on line 1: not JSON: a comma stands before the closing '}'")]
    [TestCase("[{'k':'a'},\n]", "line 1: not JSON: a comma stands before the closing ']'")]
    [TestCase("[{'k':'a'}\n{'k':'b'}]", "line 2: expected ',' or ']', but found '{'")]
    [TestCase("[{'k':'a'},\n{'k':'b'}", "line 2: not JSON: expected ',' or ']', but the input ends")]
    [TestCase("{'k':'a'},\n{'k':'b'}", "line 1: not JSON: a comma stands between records that are not in an array")]
    [TestCase("{'k':'a'\n{'k':'b'}", "line 2, in the record that begins on line 1: not JSON: expected ':', ',' or a closing bracket, but found '{'")]
    [TestCase("{'k':'a'}\n{'k':'b", "line 2: not JSON: the input ends before this record is closed")]
    [TestCase("{'k':'a}\n{'k':'b'}", "line 1: not JSON: a string is not closed on its line")]
    [TestCase("{'k':'a\tb'}", "line 1: not JSON: a string contains a control character; write it as \\u0009")]
    [TestCase("{'k':'C:\\data'}", "line 1: not JSON: a backslash in a string begins no valid escape")]
    [TestCase("{k:'a'}", "line 1: not JSON: expected a field name in double quotes, but found 'k'")]
    [TestCase("{'k':True}", "line 1: not JSON: expected a value, but found 'T'")]
    [TestCase("\n// users\n{'k':'a'}", "line 2: JSON has no comments")]
    [TestCase("\u00A0{'k':'a'}", "line 1: expected an object such as {}, but found the character U+00A0")]
    [TestCase("key,value\na,1", "line 1: expected an object such as {}, but found 'k'")]
    [TestCase("\e[31m", "line 1: expected an object such as {}, but found '\\x1b'")]
    [TestCase("[[{'k':'a'}]]", "line 1: expected an object such as {}, but found '['")]
    [TestCase("{'k':'a','k':'b'}", "line 1: a field appears twice")]
    [TestCase("{'k':'\\ud800'}", "line 1: a \\u escape is half of a surrogate pair")]
    [TestCase("{'header':{},\n'kv':[]}", "line 2: a response of etcd has no field \"kv\"")]
    [TestCase("{'header':{},'kvs':[{'k':'a'}]", "line 1: not JSON: expected ',' or '}', but the input ends")]
    public async Task A_refusal_names_line_and_cause(string text, string message)
    {
        foreach (var input in Streams(Json(text))) (await RefusalAsync(input)).ShouldStartWith(message);
    }

    [TestCase("{'k':'a'}")]
    [TestCase("{“k”:“a”}")]
    public async Task Other_quotes_are_named(string text) =>
        (await RefusalAsync(new MemoryStream(Encoding.UTF8.GetBytes(text)))).ShouldBe("line 1: not JSON: names and strings need straight double quotes (\")");

    [TestCase("28B52FFD00", "zstdcat")]
    [TestCase("FD377A585A", "xzcat")]
    [TestCase("425A683931", "bzcat")]
    [TestCase("504B030414", "unzip -p")]
    [TestCase("4B5644534E415031", "kvctl snapshot restore")]
    [TestCase("0A7B226B223A22E9227D", "line 2: the byte 0xE9 is not UTF-8; convert the input")]
    [TestCase("FFFE7B0022", "the text begins as UTF-16 or UTF-32, but is truncated")]
    [TestCase("7B007D00", "UTF-16 without a byte order mark. Save it as UTF-8")]
    [TestCase("0000007B0000007D", "line 1 has a zero byte")]
    public async Task Other_formats_are_named(string hex, string message) =>
        (await RefusalAsync(new MemoryStream(Convert.FromHexString(hex)))).ShouldContain(message);

    /// <summary>Also if the cut falls between two records, or takes only the checksum.</summary>
    [Test]
    public async Task No_truncated_gzip_file_passes_for_a_whole_one()
    {
        var whole = Gzip(Encoding.UTF8.GetBytes(Lines));
        for (var length = 2; length < whole.Length; length++)
            (await RefusalAsync(new MemoryStream(whole[..length]))).ShouldContain("the gzip data is truncated");
    }

    [Test]
    public async Task Records_are_whole_wherever_a_read_ends()
    {
        string[] values = [.. Enumerable.Range(0, 3_000).Select(i => new string((char)('a' + (i % 26)), i % 500)), new string('x', 3_000_000), "end"];
        var input = new MemoryStream(Json(string.Join('\n', values.Select(value => $"{{'k':'{value}'}}"))));
        (await ReadAsync(input)).ShouldBe(string.Join(' ', values.Select((value, i) => $"{i + 1}:{value}")));
    }

    [TestCase("{'k':'", "x", "line 1: the record has more than 4000000 bytes")]
    [TestCase("{'data':[", "{},", "line 1: this object is too large for a record")]
    [TestCase("", " ", "line 1: the input has more than 4000000 bytes of whitespace")]
    [TestCase("", "\0", "line 1 has a zero byte")]
    public async Task An_input_without_an_end_is_refused_before_it_is_read(string head, string repeated, string message)
    {
        var input = new MemoryStream(Json(head + string.Concat(Enumerable.Repeat(repeated, 6_000_000))));
        (await RefusalAsync(input)).ShouldStartWith(message);
        input.Position.ShouldBeLessThan(4_500_000);
    }

    [Test]
    public async Task An_array_is_not_read_ahead()
    {
        var input = new MemoryStream(Json($"[{string.Concat(Enumerable.Repeat("{'k':'a'},", 500_000))}{{}}]"));
        (await ReaderOf(input).NextAsync(default)).ShouldNotBeNull();
        input.Position.ShouldBeLessThan(200_000);
    }

    [TestCase("{'k':'a'}\n{'k':'b'}\n{'k':'c'}", "2:b 3:c")]
    [TestCase("\uFEFF{broken\n{'k':'b'}", "2:b")]
    [TestCase("[{'k':'a'},\n{'k':'b'},{'k':'c'}]", "2:b 2:c")]
    [TestCase("{'header':{},'kvs':[{'k':'a'},{'k':'b'}],'count':2}", "1:b")]
    public async Task An_offset_leads_to_a_record_in_every_layout(string text, string expected)
    {
        var offset = Json(text).AsSpan().IndexOf(Json("{'k':'b'}"));
        foreach (var input in Streams(Json(text)).Concat(Streams(Gzip(Json(text))))) (await ReadAsync(input, offset)).ShouldBe(expected);
    }

    private static byte[] Json(string text) => Encoding.UTF8.GetBytes(text.Replace('\'', '"'));

    private static Stream[] Streams(byte[] bytes) => [new MemoryStream(bytes), new Trickle(bytes)];

    private static JsonRecordReader ReaderOf(Stream input) => new(input, maxBytes: 4_000_000, "{}", opensEtcdResponses: true);

    private static async Task<string> RefusalAsync(Stream input) => (await Should.ThrowAsync<FormatException>(() => ReadAsync(input))).Message;

    private static async Task<string> ReadAsync(Stream input, long offset = 0)
    {
        var reader = ReaderOf(input);
        var found = new List<string>();
        for (var next = await reader.FirstAsync(offset, default); next is { } record; next = await reader.NextAsync(default))
            found.Add($"{record.Line}:{record.As(fields => fields.GetProperty("k").GetString())}");
        return string.Join(' ', found);
    }

    private static byte[] Gzip(byte[] bytes)
    {
        var packed = new MemoryStream();
        using (var gzip = new GZipStream(packed, CompressionLevel.Fastest)) gzip.Write(bytes);
        return packed.ToArray();
    }

    private sealed class Trickle(byte[] bytes) : MemoryStream(bytes)
    {
        public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default) =>
            new(Read(buffer.Span[..Math.Min(1, buffer.Length)]));
    }
}
