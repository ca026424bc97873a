using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Storage;

/// <summary>Tests which fields of a later release's records this release may skip.</summary>
internal sealed class RecordHeaderTests
{
    private const byte Extension = 16;
    private const byte MoreFlags = 128;

    [Test]
    public void Unknown_optional_fields_are_skipped()
    {
        var info = Records.Info(300, expiresAtMs: 5);
        Read(With(info, Extension, [])).ShouldBe((info, true));
        Read(With(info, Extension, [128, 3, 1, 2, 3, 255, 0])).ShouldBe((info, true));
        Read(With(info, Extension | MoreFlags, [200, 1, 9])).ShouldBe((info, true));
    }

    [TestCase(64)]
    public void An_unknown_flag_is_refused(int flag) => Read(With(Records.Info(1), (byte)flag, [])).ShouldBeNull();

    [Test]
    public void A_merged_record_says_what_it_rests_on()
    {
        var info = Records.Info(300, expiresAtMs: 5).MergedOver(new LogIndex(200));
        info.Base.ShouldBe(new LogIndex(200));
        Read(With(info, 0, [])).ShouldBe((info, true));
        Read(With(Records.Info(300) with { IsFast = true }, 0, []))!.Value.Info.Base.ShouldBe(new LogIndex(300));
    }

    [Test]
    public void An_unknown_flag_of_the_second_byte_is_refused()
    {
        var header = With(Records.Info(1), MoreFlags, []);
        header[1] = 1;
        Read(header).ShouldBeNull();
    }

    [Test]
    public void An_unknown_required_field_is_refused()
    {
        Read(With(Records.Info(1), Extension, [3, 1, 9])).ShouldBeNull();
        Read(With(Records.Info(1), Extension, [128, 0, 127, 0])).ShouldBeNull();
        Read(With(Records.Info(1), Extension, [128, 2, 1])).ShouldBeNull("it ends within a field");
    }

    /// <summary>A header as a later release writes it, and one byte of value behind it.</summary>
    private static byte[] With(in RecordInfo info, byte flags, byte[] fields)
    {
        var plain = new byte[RecordHeader.MaxBytes];
        var length = RecordHeader.Write(plain, info.Revision.Version.Index, info);
        byte[] second = (flags & MoreFlags) != 0 ? [0] : [];
        byte[] extension = (flags & Extension) != 0 ? [(byte)fields.Length, .. fields] : [];
        return [(byte)(plain[0] | flags), .. second, .. plain[1..length], .. extension, 77];
    }

    private static (RecordInfo Info, bool ValueFollows)? Read(byte[] bytes)
    {
        var at = 0;
        return RecordHeader.TryRead(bytes, ref at, out LogIndex _, out var info) ? (info, at == bytes.Length - 1) : null;
    }
}
