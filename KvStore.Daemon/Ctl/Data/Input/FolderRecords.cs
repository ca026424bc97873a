using System.Runtime.InteropServices;
using System.Text;
using KvStore.Daemon.Config;
using KvStore.Daemon.Ctl.Framework.Input;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Data.Input;

/// <summary>Turns each file below a directory into a put of its exact bytes. Its relative path follows the prefix.</summary>
internal sealed partial class FolderRecords(string directory, byte[] prefix, CancellationToken cancellation)
{
    private const int MaxPathBytes = 4096;
    private const string Skipped = ".git";

    private readonly WantedRecords _wanted = new();
    private readonly GitRules _git = new(cancellation);

    /// <summary>The real paths of the directories that are being read, from the root on. Each ends with a slash.</summary>
    private readonly List<string> _open = [];

    /// <summary>The real path of each directory that was read, by its relative path.</summary>
    private readonly Dictionary<string, string> _folders = [];

    /// <summary>Whether a text file of one line loses its line break and its byte order mark, which an editor has added.</summary>
    public bool Trims { get; init; }

    public required PathPatterns Excluded { get; init; }

    /// <summary>With an index, the source has only the files that git tracks.</summary>
    public GitIndex? Tracked { get; init; }

    /// <summary>Whether it also doubts what may well be meant, such as a password in clear text.</summary>
    public bool IsStrict { get; init; }

    /// <summary>Gets the key of each doubtful file, and a sentence about it.</summary>
    public required Action<byte[], string> OnDoubt { get; init; }

    /// <summary>The relative paths that it has skipped, because git ignores them.</summary>
    public List<string> Ignored { get; } = [];

    /// <summary>The relative paths of the directories without any entry. Git leaves a submodule so until it is checked out.</summary>
    public List<string> EmptyFolders { get; } = [];

    /// <summary>Whether it has found a file other than those that only keep an empty directory in git.</summary>
    public bool HasContent { get; private set; }

    /// <summary>It skips no file that it cannot read, because --prune would then delete its key.</summary>
    /// <exception cref="FormatException">It names the file that cannot be used.</exception>
    public async Task<WantedRecords> LoadAsync()
    {
        await VisitAsync("");
        return _wanted;
    }

    /// <summary>Where a file would be: the real path of the last directory on its way, and its path below that.</summary>
    public (string Folder, string Below) Locate(string name)
    {
        for (var end = name.LastIndexOf('/'); end > 0; end = name.LastIndexOf('/', end - 1))
            if (_folders.TryGetValue(name[..end], out var real)) return (real, name[(end + 1)..]);
        return (_folders[""], name);
    }

    private static string RealPathOf(string path)
    {
        Span<byte> real = stackalloc byte[MaxPathBytes];
        if (RealPath(path, real) != 0) return Encoding.UTF8.GetString(real[..real.IndexOf((byte)0)]);
        var cause = Marshal.GetLastPInvokeErrorMessage();
        throw new IOException(path.Contains('\uFFFD') ? "its name is not UTF-8. Rename it"
            : new FileInfo(path).LinkTarget is { } target ? $"it is a link to '{target}': {cause}" : cause);
    }

    [LibraryImport("libc.so.6", EntryPoint = "realpath", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial nint RealPath(string path, Span<byte> resolved);

    private async Task VisitAsync(string name)
    {
        cancellation.ThrowIfCancellationRequested();
        var path = Path.Join(directory, name);
        try
        {
            var real = RealPathOf(path);
            var folder = real.TrimEnd('/') + '/';
            if (_open is [var root, ..] && (!folder.StartsWith(root, StringComparison.Ordinal) || folder[root.Length..].Split('/').Contains(Skipped)))
                throw new IOException($"it is a link to '{real}', outside the synchronised files. Replace it by a copy, or delete it");
            if (name.Length > 0 && !IsTaken(real))
                throw new IOException($"it is a link to '{real}', which git does not track. Add that to git");
            await _git.EnterAsync(Directory.Exists(real) ? real : Path.GetDirectoryName(real)!);
            if (_git.Ignores(real))
                throw new IOException($"it is a link to '{real}', which git ignores. Add that to git");
            if (Directory.Exists(real)) await AddDirectoryAsync(name, folder);
            else AddFile(name, real);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            var otherwise = name.Length > 0 ? ". --exclude leaves a file out" : "";
            throw new FormatException($"cannot use '{path}': {e.Message.TrimEnd('.')}{otherwise}", e);
        }
    }

    private async Task AddDirectoryAsync(string name, string real)
    {
        if (_open.Contains(real)) throw new IOException("it is a link to a directory that contains it. Delete it");
        _wanted.Charge(name.Length);
        _open.Add(real);
        _folders[name] = Path.TrimEndingDirectorySeparator(real);
        var entries = Directory.GetFileSystemEntries(real).Select(entry => Path.GetFileName(entry)).Where(entry => entry != Skipped).ToList();
        if (entries.Count == 0) EmptyFolders.Add(name);

        // Kubernetes keeps the files of a volume in a dated directory, and links their names into it through ..data.
        if (new FileInfo(Path.Join(real, "..data")).LinkTarget is not null) entries.RemoveAll(entry => entry.StartsWith("..", StringComparison.Ordinal));
        var taken = entries.FindAll(entry => IsTaken(real + entry));
        if (taken.Count == 0 && entries.Count > 0 && Tracked?.Files.Contains(name) == true)
            throw new IOException("git omits this submodule's files. Run 'git submodule update --init --recursive'");
        foreach (var entry in taken.Order(StringComparer.Ordinal))
        {
            var below = Path.Join(name, entry);
            if (Excluded.Match(below, Directory.Exists(real + entry))) continue;
            if (_git.Ignores(real + entry)) Ignored.Add(below);
            else await VisitAsync(below);
        }

        _open.Remove(real);
    }

    /// <param name="real">A path below the root, with no link before its last name.</param>
    private bool IsTaken(string real) => Tracked is null || Tracked.Has(Path.GetRelativePath(_open[0], real));

    private void AddFile(string name, string real)
    {
        byte[] key = [.. prefix, .. Encoding.UTF8.GetBytes(name)];
        if (FileStatus.Of(real) is not { IsRegularFile: true }) throw new IOException("it is a pipe, a socket or a device. Move it away");
        if (key.Length > Limits.KeyBytes) throw new IOException($"its key would have more than {Limits.KeyBytes} bytes. Shorten its path");
        if (new FileInfo(real).Length > Limits.ValueBytes) throw new IOException($"a value has at most {Limits.ValueBytes >> 20} MiB. Move it away");
        ReadOnlyMemory<byte> value = InputFile.ReadBytes(real);
        var scrutiny = IsStrict ? Scrutiny.Strict : _git.Tracks(real) ? Scrutiny.Tracked : Scrutiny.Untracked;
        if ((FileDoubts.Of(name, value, Trims, scrutiny) ?? _git.DoubtOf(real)) is { } doubt)
            OnDoubt(key, $"'{KeyText.Display(Encoding.UTF8.GetBytes(Path.Join(directory, name)))}' {doubt}");
        HasContent |= !GitRules.IsPlaceholder(name);
        _wanted.Add(new WriteOperation(WriteKind.Put, key, Trims ? SingleLine.Trimmed(value) : value));
    }
}
