using System.Text.Json;
using System.Text.Json.Serialization;
using KvStore.Daemon.Config;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Backup;

/// <summary>The result of reading files back from a remote.</summary>
/// <param name="File">The name of the last file that was read.</param>
/// <param name="TimeMs">When that began, since the Unix epoch.</param>
/// <param name="Problem">What is wrong with that file. Null if all files were intact.</param>
internal sealed record ReadBack(string File, long TimeMs, string? Problem);

/// <summary>
/// The file in which `snapshot copy --track` records its last run. Its loss costs a listing and a verification.
/// </summary>
/// <param name="CopiedMs">When the last successful copy began, since the Unix epoch, or 0.</param>
/// <param name="LastFiles">The name of the last copied file of each chain. Empty unless the last run ended.</param>
internal sealed partial record CopyState(
    string Remote, long? Keep, long CopiedMs, bool HasFailed, Dictionary<string, string> LastFiles)
{
    public const string FileName = ".copy.json";

    /// <summary>A recorded time further in the future is not trusted: it would hide that copies have stopped.</summary>
    private const long MaxSkewMs = 600_000;

    /// <summary>When the increments of the newest chain were last compared with the remote, since the Unix epoch.</summary>
    public long ComparedMs { get; init; }

    /// <summary>The last verification of the newest chain's copy, or null.</summary>
    public ReadBack? Verified { get; init; }

    public static CopyState Empty => new("", null, 0, false, []);

    /// <summary>Returns null if there is no such file, and <see cref="Empty"/> if it cannot be read.</summary>
    public static CopyState? Read(string directory)
    {
        var path = Path.Combine(directory, FileName);
        if (!File.Exists(path)) return null;
        try
        {
            using var file = InputFile.OpenRead(path);
            return JsonSerializer.Deserialize(file, Format.Default.CopyState) ?? Empty;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or JsonException)
        {
            return Empty;
        }
    }

    public CopyReport ReportAt(long nowMs) => CopiedMs <= 0 || CopiedMs > nowMs + MaxSkewMs
        ? new(0, 0, HasFailed)
        : new((ulong)CopiedMs, (ulong)Math.Max(0, nowMs - CopiedMs), HasFailed);

    /// <summary>A failure is only a warning, because a full disk must not stop the copy.</summary>
    public void Write(string directory, Action<string> warn)
    {
        var path = Path.Combine(directory, FileName);
        var part = $"{path}.part";
        try
        {
            File.Delete(part);
            var options = new FileStreamOptions
            {
                Mode = FileMode.CreateNew,
                Access = FileAccess.Write,
                UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite,
            };
            using (var file = new FileStream(part, options))
                JsonSerializer.Serialize(file, this, Format.Default.CopyState);
            File.Move(part, path, overwrite: true);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            warn($"kvctl: cannot record the copy in {path}: {e.Message}");
        }
    }

    [JsonSourceGenerationOptions(
        PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower,
        RespectNullableAnnotations = true,
        RespectRequiredConstructorParameters = true)]
    [JsonSerializable(typeof(CopyState))]
    private sealed partial class Format : JsonSerializerContext;
}
