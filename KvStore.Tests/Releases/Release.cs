using System.Formats.Tar;
using System.IO.Compression;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using KvStore.Tests.Tidy;

namespace KvStore.Tests.Releases;

/// <summary>What record.sh has recorded of a released commit, with its data directories unpacked into a temporary directory.</summary>
internal sealed class Release : IDisposable
{
    /// <summary>The only release with data format 0.</summary>
    public const string First = "f1293fbd";

    /// <summary>The only release whose programs and nodes the tests run. prepare.sh reads this line.</summary>
    public const string Newest = "8da78b24";

    private static readonly string Folder = Path.Combine(SourceFiles.Root, "KvStore.Tests", "Releases");

    public Release(string commit, string file = "data.tar.gz")
    {
        using var archive = new GZipStream(File.OpenRead(Path.Combine(Folder, commit, file)), CompressionMode.Decompress);
        TarFile.ExtractToDirectory(archive, Root, overwriteFiles: false);
    }

    public static IEnumerable<string> All => Directory.GetDirectories(Folder).Select(path => Path.GetFileName(path)).Order(StringComparer.Ordinal);

    /// <summary>The releases whose directories today's build opens as they are.</summary>
    public static IEnumerable<string> Compatible => All.Where(commit => commit != First);

    /// <summary>The releases that have leases, the HTTP API and the etcd listener.</summary>
    public static IEnumerable<string> WithListeners => Compatible.Where(commit => commit != "1092bb26");

    /// <summary>The releases that have key histories and increments.</summary>
    public static IEnumerable<string> WithHistories => WithListeners.Where(commit => commit != "8182635a");

    /// <summary>The releases that have sites.tar.gz, manual histories and remote copies.</summary>
    public static IEnumerable<string> WithSites => WithHistories.Where(commit => commit != "55d85306");

    /// <summary>The releases that have read prefixes, undo ids, stale replicas and fallback files.</summary>
    public static IEnumerable<string> WithUndo => WithSites.Where(commit => commit != "131f7b03");

    /// <summary>The releases that have services.tar.gz, with FILE.state and FILE.untried.</summary>
    public static IEnumerable<string> WithServices => WithUndo.Where(commit => commit != "6ff31de7");

    /// <summary>Holds the nodes' directories. In data.tar.gz, n3 lags, and n1 and n2 were killed.</summary>
    public string Root { get; } = Directory.CreateTempSubdirectory("kvd-release-").FullName;

    /// <summary>What a quorum scan of that release showed.</summary>
    public List<StoredValue> Committed => StoredValue.Parse(File.ReadAllText(PathOf("records.jsonl")));

    /// <summary>The same, the records with a lease, and the fast write that only n1 has.</summary>
    public List<StoredValue> Acknowledged =>
        StoredValue.Parse(string.Concat(Directory.GetFiles(Root, "*.jsonl").Select(File.ReadAllText)));

    /// <summary>Holds <see cref="Committed"/>.</summary>
    public static string SnapshotOf(string commit) => FileOf(commit, "saved.snapshot");

    public static string FileOf(string commit, string name) => Path.Combine(Folder, commit, name);

    /// <summary>The rest of each line of the newest surface.txt that begins with this word.</summary>
    public static List<string[]> Surface(string kind) =>
        [.. File.ReadLines(FileOf(Newest, "surface.txt")).Select(line => line.Split(' '))
            .Where(words => words[0] == kind).Select(words => words[1..])];

    public string PathOf(string name) => Path.Combine(Root, name);

    /// <summary>The name and a hash of each file of the nodes.</summary>
    public List<string> Fingerprint() =>
    [
        .. Directory.GetDirectories(Root).SelectMany(node => Directory.GetFiles(node, "*", SearchOption.AllDirectories)).Order(StringComparer.Ordinal)
            .Select(file => $"{file} {Convert.ToHexString(SHA256.HashData(File.ReadAllBytes(file)))}"),
    ];

    public void Dispose() => Directory.Delete(Root, recursive: true);
}

/// <summary>A record, in a form that is short enough for the message of an assertion.</summary>
/// <param name="Key">Each byte as a character.</param>
/// <param name="Value">The same, or a hash of a long value.</param>
/// <param name="ExpiresAtMs">Since the Unix epoch; 0 for never.</param>
internal sealed record StoredValue(string Key, string Value, long ExpiresAtMs = 0)
{
    public static StoredValue Of(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long expiresAtMs) =>
        new(Encoding.Latin1.GetString(key), value.Length > 100 ? Convert.ToHexString(SHA256.HashData(value)) : Encoding.Latin1.GetString(value), expiresAtMs);

    /// <summary>The records in the output of `kvctl scan --json` or `get --json`, in key order.</summary>
    public static List<StoredValue> Parse(string lines) => Sorted(
        from line in lines.Split('\n', StringSplitOptions.RemoveEmptyEntries)
        let record = JsonElement.Parse(line)
        where record.TryGetProperty("key", out var key) && key.ValueKind == JsonValueKind.Object
        let expiry = record.GetProperty("expires_at")
        select Of(BytesOf(record.GetProperty("key")), BytesOf(record.GetProperty("value")),
            expiry.ValueKind == JsonValueKind.Null ? 0 : expiry.GetDateTimeOffset().ToUnixTimeMilliseconds()));

    public static List<StoredValue> Sorted(IEnumerable<StoredValue> records) => [.. records.OrderBy(record => record.Key, StringComparer.Ordinal)];

    private static byte[] BytesOf(JsonElement bytes) =>
        bytes.TryGetProperty("utf8", out var text) ? Encoding.UTF8.GetBytes(text.GetString()!) : bytes.GetProperty("base64").GetBytesFromBase64();
}
