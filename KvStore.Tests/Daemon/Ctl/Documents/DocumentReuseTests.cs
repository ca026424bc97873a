using System.Text;
using KvStore.Daemon.Reporting;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Documents;

/// <summary>A thread's documents share one buffer, one after the other.</summary>
internal sealed class DocumentReuseTests
{
    [Test]
    public void The_bytes_of_a_document_outlive_the_documents_after_it([Values(1, 100_000)] int bytes)
    {
        var first = Finished(new string('a', bytes));
        Finished(new string('b', bytes));
        TextOf(first).ShouldBe(LineOf(new string('a', bytes)));
    }

    [Test]
    public void Open_documents_stay_apart_after_one_was_abandoned_and_disposed_twice()
    {
        var abandoned = Begin("lost");
        abandoned.Json.WriteStartArray("open");
        abandoned.Dispose();
        using var one = Begin("one");
        abandoned.Dispose();
        using var other = Begin("other");
        (TextOf(one.Finish()), TextOf(other.Finish())).ShouldBe((LineOf("one"), LineOf("other")));
    }

    [TestCase(0L, "1970-01-01T00:00:00.000Z")]
    [TestCase(1_795_360_000_120L, "2026-11-22T15:06:40.120Z")]
    [TestCase(long.MaxValue, "9999-12-31T23:59:59.999Z")]
    public void A_moment_has_milliseconds(long unixMs, string text) => DocumentWriter.MomentText(unixMs).ShouldBe(text);

    private static DocumentWriter Begin(string text) => new DocumentWriter("s", ok: true).Text("t", text);

    private static ReadOnlyMemory<byte> Finished(string text)
    {
        using var document = Begin(text);
        return document.Finish();
    }

    private static string LineOf(string text) => $$"""{"schema":"s","ok":true,"t":"{{text}}"}""" + "\n";

    private static string TextOf(ReadOnlyMemory<byte> bytes) => Encoding.UTF8.GetString(bytes.Span);
}
