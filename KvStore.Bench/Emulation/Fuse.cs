using System.Runtime.InteropServices;

namespace KvStore.Bench.Emulation;

/// <summary>The parts of linux/fuse.h, version 7.31, that a file system of one file needs.</summary>
internal static class Fuse
{
    public const int RequestBytes = 40;
    public const int TransferBytes = 40;
    public const int ReplyBytes = 16;

    internal enum Opcode
    {
        Forget = 2,
        GetAttributes = 3,
        Open = 14,
        Read = 15,
        Write = 16,
        Release = 18,
        Sync = 20,
        Init = 26,
        Interrupt = 36,
        BatchForget = 42,
    }

    /// <summary>The start of `fuse_in_header`.</summary>
    internal readonly record struct Request(int Length, Opcode Opcode, ulong Id);

    /// <summary>The start of `fuse_read_in` and `fuse_write_in`.</summary>
    internal readonly record struct Transfer(ulong Handle, long Offset, int Bytes);

    /// <summary>`fuse_out_header`.</summary>
    internal readonly record struct Reply(int Length, int Error, ulong Id);

    /// <summary>`fuse_write_out`.</summary>
    internal readonly record struct Written(int Bytes, int Padding = 0);

    /// <summary>`fuse_open_out`.</summary>
    internal readonly record struct Opened(ulong Handle, int Flags, int Padding = 0)
    {
        public static Opened ForDirectIo => new(Handle: 0, Flags: 1);
    }

    /// <summary>`fuse_init_out`.</summary>
    [StructLayout(LayoutKind.Explicit, Size = 64)]
    internal readonly struct Settings(int maxRequestBytes)
    {
        private const int AsyncRead = 1 << 0;
        private const int BigWrites = 1 << 5;
        private const int AsyncDirectIo = 1 << 15;
        private const int HasMaxPages = 1 << 22;

        [FieldOffset(0)] public readonly int Major = 7;
        [FieldOffset(4)] public readonly int Minor = 31;
        [FieldOffset(12)] public readonly int Flags = AsyncRead | BigWrites | AsyncDirectIo | HasMaxPages;
        [FieldOffset(16)] public readonly short MaxBackground = 4096;
        [FieldOffset(18)] public readonly short CongestionThreshold = 4096;
        [FieldOffset(20)] public readonly int MaxWrite = maxRequestBytes;
        [FieldOffset(28)] public readonly short MaxPages = (short)(maxRequestBytes / Environment.SystemPageSize);
    }

    /// <summary>`fuse_attr_out` of a regular file that only its owner may use.</summary>
    [StructLayout(LayoutKind.Explicit, Size = 104)]
    internal readonly struct Attributes(long bytes)
    {
        private const int RegularFile = 0x8000;

        [FieldOffset(0)] public readonly long ValidSeconds = 86_400;
        [FieldOffset(16)] public readonly long Inode = 1;
        [FieldOffset(24)] public readonly long Bytes = bytes;
        [FieldOffset(76)] public readonly int Mode = RegularFile | (int)(UnixFileMode.UserRead | UnixFileMode.UserWrite);
        [FieldOffset(80)] public readonly int Links = 1;
    }
}
