using System.Text;
using KvStore.Daemon.Config;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Backup;

/// <summary>
/// The file `.auto`, by which `snapshot auto` tells the local node that this host can save. Its one digit is a
/// <see cref="SaverRank"/>. It counts only while it is renewed, so a timer that is stopped leaves no claim behind.
/// </summary>
internal sealed class SaverMark(string directory, TimeProvider time)
{
    public const string FileName = ".auto";

    /// <summary>Two runs of the timer, and some slack.</summary>
    public static readonly TimeSpan Lifetime = TimeSpan.FromSeconds(150);

    /// <summary>A large snapshot that fails again and again must not keep the cluster busy.</summary>
    private static readonly TimeSpan s_restAfterFailure = TimeSpan.FromMinutes(5);

    private readonly string _path = Path.Combine(directory, FileName);
    private readonly string _failure = Path.Combine(directory, $"{FileName}.failed");

    public bool Exists => File.Exists(_path);

    public bool HasJustFailed => IsYounger(_failure, s_restAfterFailure);

    public SaverRank Read()
    {
        try
        {
            if (!IsYounger(_path, Lifetime)) return SaverRank.None;
            using var file = InputFile.OpenRead(_path);
            var rank = (SaverRank)(file.ReadByte() - '0');
            return Enum.IsDefined(rank) ? rank : SaverRank.None;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return SaverRank.None;
        }
    }

    /// <exception cref="IOException">The disk refuses it.</exception>
    public void Write(SaverRank rank) => Overwrite(_path, Encoding.ASCII.GetBytes($"{(int)rank}\n"));

    /// <summary>Renews the mark until the result is disposed, because a snapshot may outlast it.</summary>
    public ITimer Hold(SaverRank rank) =>
        time.CreateTimer(_ => Try(() => Write(rank)), state: null, Lifetime / 5, Lifetime / 5);

    /// <summary>Lets another host take over.</summary>
    public void Fail() => Try(() =>
    {
        Write(SaverRank.Failed);
        Overwrite(_failure, "\n"u8);
    });

    /// <summary>It writes in place: a full disk allows that, and a reader never sees an empty file.</summary>
    public static void Overwrite(string path, ReadOnlySpan<byte> bytes)
    {
        if (new FileInfo(path).LinkTarget is not null) throw new IOException($"'{path}' is a symbolic link: delete it");
        using var file = File.OpenHandle(path, FileMode.OpenOrCreate, FileAccess.Write, FileShare.ReadWrite);
        RandomAccess.Write(file, bytes, fileOffset: 0);
    }

    private static void Try(Action write)
    {
        try
        {
            write();
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The mark then expires, and another host takes over.
        }
    }

    private bool IsYounger(string path, TimeSpan age) =>
        (time.GetUtcNow().UtcDateTime - File.GetLastWriteTimeUtc(path)).Duration() < age;
}
