using System.Text;
using KvStore.Daemon.Ctl.Data.Input;
using KvStore.Daemon.Ctl.Data.Input.Formats;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Input;
using KvStore.Daemon.Ctl.Shared.Plans;
using KvStore.Daemon.Input;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Data;

/// <summary>
/// The directory or the file of settings of `sync`: its records, and the keys that a prune must spare.
/// </summary>
internal sealed class SyncSource(string path, byte[] prefix, CtlContext context)
{
    private const int ShownDoubts = 20;
    private const string AddAdvice = "Run 'git add --force' for what belongs to the source";

    /// <summary>Each doubt, with the key that it concerns, if that is known.</summary>
    private readonly List<(byte[]? Key, string Text)> _doubts = [];

    private FolderRecords? _folder;

    public required string? Format { get; init; }

    public required bool Trims { get; init; }

    /// <summary>Whether it also refuses plain secrets, and doubtful files that are stored already.</summary>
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
        if (IsStrict && _doubts.Count > 0)
        {
            Tell([.. _doubts.Select(doubt => doubt.Text)]);
            throw new KvException(KvError.BadFile, "--strict refuses a source with doubts, so nothing was written")
            {
                Advice = "correct what they name, or leave out --strict",
            };
        }

        if (_folder?.Ignored is [var first, ..] ignored)
            context.Say($"kvctl: left out, because git ignores it: {Shown(first)}{AndMore(ignored.Count)}");
        return isFolder ? puts : [.. puts.Where(put => !IsExcluded(put.Key.ToArray()))];
    }

    public bool IsExcluded(byte[] key) => new PathPatterns(Patterns).Match(NameOf(key), isDirectory: false);

    /// <summary>Takes the excluded keys out of a plan, so that they are neither pruned nor extra.</summary>
    public void Exclude(KeyPlan plan)
    {
        foreach (var key in plan.OtherKeys.Where(IsExcluded).ToList()) plan.Keep(key);
    }

    /// <summary>Names the doubtful files that a plan would write, and returns the doubt about the source.</summary>
    public Doubt? DoubtOf(KeyPlan plan)
    {
        var written = _doubts.Where(doubt => doubt.Key is null || plan.ConditionOf(doubt.Key) is not null).ToList();
        Tell([.. written.Select(doubt => doubt.Text)]);
        if (written.Count > 0)
            return new Doubt("the source is doubtful", "Correct what is named above", "store it as it is");
        return _folder is { Ignored: [_, ..] } && !HasContent
            ? new Doubt("git ignores all files of the source", AddAdvice, "store none")
            : null;
    }

    /// <summary>
    /// Such a key would go stale, or be pruned. --yes does not overrule this, because pipelines give it with --prune.
    /// </summary>
    /// <param name="extra">The stored keys that the source lacks.</param>
    /// <exception cref="UsageException">git ignores the file of one of them.</exception>
    public void RequireNoStoredIgnored(List<byte[]> extra)
    {
        var ignored = _folder?.Ignored.ToHashSet() ?? [];
        if (extra.Select(NameOf).FirstOrDefault(ignored.Contains) is not { } name) return;
        throw new UsageException($"git ignores {Shown(name)}, so sync leaves it out, but its key is stored. "
            + $"Nothing was changed. {AddAdvice}, delete the key, or keep it with --exclude");
    }

    /// <exception cref="KvException">A prune would delete the keys of files that are not checked out.</exception>
    public async Task ProtectAsync(KeyPlan plan)
    {
        if (_folder is null) return;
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

    private static string AndMore(int count) => count > 1 ? $" and {HumanText.Count(count - 1)} more" : "";

    private string Shown(string name) => $"'{KeyText.Display(Encoding.UTF8.GetBytes(Path.Join(path, name)))}'";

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
            IsStrict = IsStrict,
            OnDoubt = (key, doubt) => _doubts.Add((key, doubt)),
        };
        try
        {
            var puts = (await _folder.LoadAsync()).Puts;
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
        var advice = "nothing was written";
        try
        {
            var text = await SettingsFile.TextAsync(input, context.Interrupted);
            var format = Format is null ? InputFormats.ForSync(path, text)
                : Enum.Parse<ImportFormat>(Format, ignoreCase: true);
            if (Format is null && format == ImportFormat.Env && !EnvironmentSettings.Begins(text))
                advice += $". {InputFormats.Advice}";
            var settings = SettingsFile.Parse(text, format, prefix, IsStrict && !FileDoubts.IsTemplate(path));
            if (IsStrict && !settings.IsBlank) foreach (var doubt in settings.Doubts.All) Warn(doubt);
            else Doubt.Collect(settings.Doubt, context);
            HasContent = settings.Puts.Count > 0;
            return settings.Puts;
        }
        catch (FormatException e)
        {
            throw new KvException(KvError.BadFile, $"{SnapshotPath.Spoken(path)}: {e.Message}") { Advice = advice };
        }
    }

    private void Warn(string doubt) => _doubts.Add((null, doubt));

    private void Tell(List<string> doubts)
    {
        foreach (var doubt in _folder is null ? doubts : doubts.Take(ShownDoubts)) context.Warn(doubt);
        if (_folder is not null && doubts.Count > ShownDoubts)
            context.Warn($"further doubtful files: {doubts.Count - ShownDoubts}");
    }
}
