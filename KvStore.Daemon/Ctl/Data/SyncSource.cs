using System.Text;
using KvStore.Daemon.Config;
using KvStore.Daemon.Ctl.Data.Input;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Shared.Plans;
using KvStore.Daemon.Input;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Data;

/// <summary>
/// The directory or the environment file of `sync`: its records, and the keys that a prune must spare.
/// </summary>
internal sealed class SyncSource(string path, byte[] prefix, CtlContext context)
{
    private const int ShownDoubts = 20;

    private FolderRecords? _folder;
    private int _doubts;

    public required string? Format { get; init; }

    public required bool Trims { get; init; }

    /// <summary>Whether a doubt about the source refuses it.</summary>
    public required bool IsStrict { get; init; }

    public required bool TakesOnlyTracked { get; init; }

    /// <summary>The patterns of --exclude.</summary>
    public required string[] Patterns { get; init; }

    /// <summary>Whether the loaded source has anything but placeholders.</summary>
    public bool HasContent { get; private set; }

    private string? FolderOption => this switch
    {
        { Trims: true } => "--trim",
        { TakesOnlyTracked: true } => "--tracked",
        { Patterns.Length: > 0 } => "--exclude",
        _ => null,
    };

    public async Task<IReadOnlyCollection<WriteOperation>> LoadAsync()
    {
        var isFolder = path != "-" && Directory.Exists(path);
        if (isFolder && Format is not null) throw new UsageException($"--format is for a file, but '{path}' is a directory");
        if (!isFolder && FolderOption is { } option)
            throw new UsageException($"{option} is for a directory, but '{path}' is none");
        if (Patterns.Contains("")) throw new UsageException("--exclude is empty: give a pattern");
        var puts = await (isFolder ? LoadFolderAsync() : LoadFileAsync());
        if (isFolder && _doubts > ShownDoubts) context.Say($"kvctl: further doubtful files: {_doubts - ShownDoubts}");
        if (!IsStrict || _doubts == 0) return puts;
        throw new KvException(KvError.BadFile, "--strict refuses a source with warnings, so nothing was written")
        {
            Advice = "correct what they name, or leave out --strict",
        };
    }

    /// <summary>Keeps the excluded keys out of a prune.</summary>
    /// <exception cref="KvException">The prune would delete the keys of files that are not checked out.</exception>
    public async Task ProtectAsync(KeyPlan plan)
    {
        if (_folder is null) return;
        foreach (var key in plan.OtherKeys.Where(key => _folder.Excluded.Match(NameOf(key), isDirectory: false)).ToList()) plan.Keep(key);
        var names = plan.OtherKeys.Where(key => plan.Has(key)).Select(NameOf).ToList();
        foreach (var empty in _folder.EmptyFolders)
        {
            if (names.Find(name => name.StartsWith($"{empty}/", StringComparison.Ordinal)) is not { } name) continue;
            throw Incomplete(
                $"the directory '{Path.Join(path, empty)}' is empty, as a submodule is that is not checked out", name,
                "run 'git submodule update --init --recursive'. If its keys should go, remove the directory");
        }

        var checkouts = new SparseCheckouts(_folder.Locate("").Folder, context.Interrupted);
        foreach (var name in names)
        {
            var (folder, below) = _folder.Locate(name);
            if (await checkouts.CauseAsync(folder, below) is { } cause)
                throw Incomplete(cause, name, "run 'git sparse-checkout disable', or use --exclude");
        }
    }

    private string NameOf(byte[] key) => Encoding.UTF8.GetString(key.AsSpan(prefix.Length));

    private KvException Incomplete(string cause, string name, string advice) => new(
        KvError.BadFile,
        $"{cause}. --prune would delete keys such as '{KeyText.Display([.. prefix, .. Encoding.UTF8.GetBytes(name)])}', so nothing was written")
    {
        Advice = advice,
    };

    private async Task<GitIndex> TrackedAsync()
    {
        try
        {
            var index = await GitIndex.ReadAsync(path, withSubmodules: true, context.Interrupted);
            return index.Files.Count > 0 ? index : throw new IOException("git tracks no file there");
        }
        catch (IOException failure)
        {
            throw new KvException(KvError.BadFile, $"--tracked cannot use '{path}': {failure.Message}")
            {
                Advice = "nothing was written. It needs git, and a work tree in which 'git add' has added the files",
            };
        }
    }

    private async Task<IReadOnlyCollection<WriteOperation>> LoadFolderAsync()
    {
        _folder = new FolderRecords(path, prefix, context.Interrupted)
        {
            Trims = Trims,
            Excluded = new PathPatterns(Patterns),
            Tracked = TakesOnlyTracked ? await TrackedAsync() : null,
            Warn = Warn,
        };
        try
        {
            var puts = _folder.Load().Puts;
            HasContent = _folder.HasContent;
            return puts;
        }
        catch (FormatException e)
        {
            throw new KvException(KvError.BadFile, e.Message) { Advice = "nothing was written" };
        }
    }

    private async Task<IReadOnlyCollection<WriteOperation>> LoadFileAsync()
    {
        await using var input = path == "-" ? context.Streams.OpenInput() : SnapshotPath.Open(path);
        try
        {
            var dialect = Format == "dotenv" ? EnvironmentDialect.Dotenv : EnvironmentDialect.Env;
            var puts = await EnvironmentRecords.LoadAsync(
                input, prefix, dialect, Warn, findsSecrets: !FileDoubts.IsTemplate(path), context.Interrupted);
            HasContent = puts.Count > 0;
            return [.. puts.Values];
        }
        catch (FormatException e)
        {
            throw new KvException(KvError.BadFile, $"{SnapshotPath.Spoken(path)}: {e.Message}") { Advice = "nothing was written" };
        }
    }

    private void Warn(string doubt)
    {
        _doubts++;
        if (_folder is null || _doubts <= ShownDoubts) context.Say($"kvctl: {doubt}");
    }
}
