using System.Text;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Reporting;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Framework;

internal sealed class TextTests
{
    [Test]
    public void Tables_align_their_columns()
    {
        var table = new TextTable("NAME", "SIZE").Right("SIZE");
        table.Add("a", "1");
        table.Add("longer", "12345");
        var text = new StringBuilder();
        text.Append(table);
        text.ToString().ShouldBe("NAME     SIZE\na           1\nlonger  12345\n");
        Should.Throw<ArgumentException>(() => table.Add("one cell"));
    }

    [TestCase(0UL, "0 B")]
    [TestCase(1023UL, "1023 B")]
    [TestCase(1536UL, "1.5 KiB")]
    [TestCase(67_108_864UL, "64.0 MiB")]
    [TestCase(ulong.MaxValue, "16777216.0 TiB")]
    public void Bytes_in_words(ulong bytes, string text) => HumanText.Bytes(bytes).ShouldBe(text);

    [Test]
    public void Keys_in_sentences()
    {
        KeyText.Display("user/é"u8).ShouldBe("user/é");
        KeyText.Display("a\nb"u8).ShouldBe("a\\x0ab");
        KeyText.Display([0x61, 0xe9]).ShouldBe("a\\xe9");
    }

    [TestCase("report\u202efdp.sh", @"report\xe2\x80\xaefdp.sh")]
    [TestCase("\ufeffa\u200bb\u00ad", @"\xef\xbb\xbfa\xe2\x80\x8bb\xc2\xad")]
    [TestCase("a\u00a0b c\u2028\u2066", @"a\xc2\xa0b c\xe2\x80\xa8\xe2\x81\xa6")]
    [TestCase("a\u200db\ufe0f\u3164\U000e0041", @"a\xe2\x80\x8db\xef\xb8\x8f\xe3\x85\xa4\xf3\xa0\x81\x81")]
    [TestCase("👍\u200d/❤\ufe0f\ufe0f", "👍\\xe2\\x80\\x8d/❤\ufe0f\\xef\\xb8\\x8f")]
    [TestCase("👩🏽\u200d💻 ❤\ufe0f\u200d🔥 🏃\u200d♀\ufe0f 1\ufe0f\u20e3 e\u0301 שלום 日本", null)]
    public void Invisible_characters_are_escaped_except_within_emoji(string text, string? shown)
    {
        KeyText.Display(Encoding.UTF8.GetBytes(text)).ShouldBe(shown ?? text);
        KeyText.DisplayLines(Encoding.UTF8.GetBytes($"{text}\n")).ShouldBe($"{shown ?? text}\n");
        RawArguments.Printable(text).ShouldBe(shown ?? text);
    }
}
