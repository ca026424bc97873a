using CsCheck;
using KvStore.Daemon.Config;
using KvStore.Daemon.Ctl.Data.Documents;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Config;

internal sealed class EnvironmentSyntaxTests
{
    /// <summary>What follows NAME=, and its value. SystemdTests checks these against systemd itself.</summary>
    internal static readonly (string Text, string Value)[] Forms =
    [
        ("", ""), ("''", ""), ("  a  b \t", "a  b"), ("a=b;c#d", "a=b;c#d"), ("it's \"so\"", "it's \"so\""), ("$HOME `id` %n", "$HOME `id` %n"),
        (@"a\ b\\\ ", @"a b\ "), ("one\\\ntwo", "onetwo"), ("' a\\n\"$x\" '  ", " a\\n\"$x\" "), ("'one\n# two\r\n'", "one\n# two\r\n"),
        ("\"\\\" \\\\ \\$ \\` \\n \\'\"", "\" \\ $ ` \\n \\'"), ("\"one\\\ntwo\"", "onetwo"), ("'it'\"'\"'s'", "it's"), ("grüße 😀\r", "grüße 😀"),
    ];

    [Test]
    public void Values_are_read_as_systemd_reads_them()
    {
        foreach (var (text, value) in Forms.Concat([("a # b", "a # b"), ("'a' # b", "a# b")]))
        {
            var statement = EnvironmentSyntax.Parse($"; it's a comment\n\n A ={text}\n").ShouldHaveSingleItem();
            (statement.Line, statement.Name, statement.Value).ShouldBe((3, "A", value), text);
        }
    }

    [Test]
    public void A_formatted_value_is_read_back_without_doubt() =>
        Gen.String[Gen.Char["ab1 \t\r\n\"'`$\\#;=~é"], 0, 12].Array[1, 4].Sample(values =>
            EnvironmentSyntax.Parse(
                    string.Concat(values.Select(value => EnvironmentDocument.Statement("A", value))),
                    EnvironmentDialect.Env)
                .Select(statement => (statement.Value, statement.Doubts))
                .SequenceEqual(values.Select(value => ((string?)value, EnvironmentDoubts.None))));
}
