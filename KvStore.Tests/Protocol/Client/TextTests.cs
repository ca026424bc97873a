using System.Text;
using System.Text.Json;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Tests.Manual;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Protocol.Client;

/// <summary>Strings, JSON and times to live as arguments and results. No character is replaced silently.</summary>
internal sealed class TextTests
{
    [Test]
    public void Every_kind_of_argument_gives_the_same_bytes()
    {
        var bytes = "é😀"u8.ToArray();
        KvBytes[] arguments = ["é😀", "é😀"u8, bytes, (ReadOnlyMemory<byte>)bytes];
        foreach (var argument in arguments) WriteOperation.Put(argument, "").Key.ToArray().ShouldBe(bytes);
    }

    [Test]
    public void A_lone_surrogate_and_null_are_refused_with_the_name_of_the_argument()
    {
        var failure = Should.Throw<ArgumentException>(() => WriteOperation.Put("k", "ab\ud83d"));
        (failure.ParamName, failure.Message.Contains("index 2", StringComparison.Ordinal)).ShouldBe(("value", true));
        Should.Throw<ArgumentException>(() => WriteOperation.Delete("\ude00")).ParamName.ShouldBe("key");
        Should.Throw<ArgumentNullException>(() => WriteOperation.Put("k", (string)null!)).ParamName.ShouldBe("value");
        Should.Throw<ArgumentNullException>(() => WriteOperation.Put("k", (byte[])null!)).ParamName.ShouldBe("value");
    }

    [Test]
    public void Json_is_what_the_serializer_writes_but_has_no_lone_surrogate()
    {
        var user = new User("<é😀\ufffd\"\n\\>", 1);
        var encoded = JsonValues.Encode(user, AppJson.Default.User).ToArray();
        encoded.ShouldBe(JsonSerializer.SerializeToUtf8Bytes(user, AppJson.Default.User));
        JsonValues.Decode([.. Encoding.UTF8.Preamble, .. encoded], AppJson.Default.User, "k").ShouldBe(user);
        Should.Throw<ArgumentException>(() => JsonValues.Encode(new User("é😀\ud83d!", 1), AppJson.Default.User)).Message.ShouldContain("index 3");
    }

    [Test]
    public void Other_bytes_are_no_json_and_the_error_names_the_key()
    {
        byte[][] values = [[], [.. "{\"Name\":\""u8, 0xff, .. "\"}"u8], [.. "{\"Name\":\"\\ud83d\"}"u8], [.. "[]"u8]];
        foreach (var value in values)
            Should.Throw<JsonException>(() => JsonValues.Decode(value, AppJson.Default.User, "user/1")).Message.ShouldContain("'user/1'");
    }

    [Test]
    public void Bytes_that_are_not_text_print_escaped_and_cannot_be_read_as_text()
    {
        var record = new ScanRecord("k\n"u8.ToArray(), new byte[] { (byte)'a', 0xff }, default, null);
        record.ToString().ShouldBe(@"k\x0a = a\xff");
        record.KeyText.ShouldBe("k\n");
        Should.Throw<FormatException>(() => record.ValueText).Message.ShouldContain(@"'k\x0a'");
        Should.Throw<FormatException>(() => (record with { Key = record.Value }).KeyText);

        var read = new ReadResult { Found = true, Value = record.Value };
        read.ToString().ShouldBe(@"a\xff");
        Should.Throw<FormatException>(() => read.ValueText);
        Should.Throw<FormatException>(() => new WriteResult { Outcome = Outcome.Applied, Previous = record.Value }.PreviousText);
        new ReadResult { Found = false }.ValueText.ShouldBeNull();
    }

    [Test]
    public void A_time_to_live_never_becomes_none()
    {
        new WriteOptions { Ttl = TimeSpan.FromTicks(1) }.TtlMs.ShouldBe(1UL);
        new WriteOptions(TtlMs: 1_500).Ttl.ShouldBe(TimeSpan.FromSeconds(1.5));
        new WriteOptions(TtlMs: ulong.MaxValue).Ttl.ShouldNotBeNull();
        Should.Throw<ArgumentOutOfRangeException>(() => new WriteOptions { Ttl = TimeSpan.Zero });
        Should.Throw<ArgumentOutOfRangeException>(() => new WriteOptions { Ttl = TimeSpan.FromSeconds(-1) });
    }
}
