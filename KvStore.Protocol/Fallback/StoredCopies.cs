namespace KvStore.Protocol.Fallback;

/// <summary>
/// FILE, FILE.state, FILE.untried and FILE.command, locked against other processes for one read or one change. The
/// companions count only if FILE.state marks the content of FILE. So deleting FILE voids them, as does a save by 0.5.0.
/// </summary>
/// <remarks>
/// A mistyped path must cost no other file: replacing one is an <see cref="InvalidDataException"/>.
/// </remarks>
internal sealed class StoredCopies : IDisposable
{
    private readonly PrivateFile _state;
    private readonly PrivateFile _command;
    private readonly IDisposable? _lock;
    private readonly byte[]? _bytes;
    private readonly CopyMark _mark;

    /// <param name="path">The full path of FILE.</param>
    public StoredCopies(string path)
    {
        (MainFile, UntriedFile, _state) = (new(path), new($"{path}.untried"), new($"{path}.state"));
        _command = new($"{path}.command");
        _lock = MainFile.LockFolder();
        try
        {
            _bytes = MainFile.Head(FallbackCopy.MaxBytes + 1);
            if (!IsOwn(_bytes, FallbackCopy.Magic)) throw Foreign(MainFile);
            Main = FallbackCopy.Decode(_bytes);
            var state = Main is null ? null : FallbackState.Decode(CompanionBytes(_state));
            if (state?.MarkOf(CopyMark.HashOf(_bytes)) is { } mark) (_mark, Accepted) = (mark, state.Accepted);
            if (IsProven) Untried = FallbackCopy.Decode(CompanionBytes(UntriedFile));
        }
        catch
        {
            Dispose();
            throw;
        }
    }

    public PrivateFile MainFile { get; }

    public PrivateFile UntriedFile { get; }

    public bool Exists => _bytes is not null;

    /// <summary>The content of FILE. Null if it is missing or damaged.</summary>
    public FallbackCopy? Main { get; }

    public FallbackCopy? Untried { get; }

    public bool IsProven => _mark.IsProven;

    public Acceptance Accepted { get; }

    public TimeSpan? StartTime => ProvenCommand.StartTimeIn(CompanionBytes(_command));

    public void ReplaceMain(byte[] bytes, bool isProven, Acceptance accepted)
    {
        // The new mark must not make a void file count again.
        if (!IsProven) DeleteUntried();
        try
        {
            ReplaceState(new FallbackState(new CopyMark(CopyMark.HashOf(bytes), isProven), _mark, accepted));
        }
        finally
        {
            // The values matter more than their mark.
            if (!bytes.AsSpan().SequenceEqual(_bytes)) MainFile.Replace(bytes);
        }
    }

    public void ReplaceAcceptance(Acceptance accepted) =>
        ReplaceState(new FallbackState(_mark with { Hash = CopyMark.HashOf(_bytes) }, default, accepted));

    public void ReplaceUntried(byte[] bytes) => Replace(UntriedFile, FallbackCopy.Magic, bytes);

    public void DeleteUntried() => Delete(UntriedFile, FallbackCopy.Magic);

    /// <param name="command">See <see cref="ProvenCommand"/>.</param>
    public bool HasCommand(byte[] command) => CompanionBytes(_command).AsSpan().StartsWith(command);

    public void ReplaceCommand(byte[] command)
    {
        if (!command.AsSpan().SequenceEqual(CompanionBytes(_command))) Replace(_command, ProvenCommand.Magic, command);
    }

    public void DeleteCommand(byte[] command)
    {
        if (HasCommand(command)) _command.Delete();
    }

    /// <summary>FILE.state goes last, so that the next refusal completes a deletion that a crash cut short.</summary>
    public void DeleteAll()
    {
        DeleteUntried();
        Delete(_command, ProvenCommand.Magic);
        MainFile.Delete();
        _state.Delete();
    }

    public void Dispose() => _lock?.Dispose();

    private static bool IsOwn(byte[]? bytes, ReadOnlySpan<byte> magic) =>
        bytes is null || bytes.AsSpan().StartsWith(magic);

    private static InvalidDataException Foreign(PrivateFile file) => new(
        $"ignoring '{file}', and saving nothing there: it is a link, is damaged, or is no fallback file; "
        + "delete it, or name another path");

    private static byte[]? CompanionBytes(PrivateFile file)
    {
        try
        {
            return file.Head(FallbackCopy.MaxBytes + 1);
        }
        catch (UnauthorizedAccessException)
        {
            // A job that runs as root has written it. That must not cost the service its FILE.
            return null;
        }
    }

    private static void Delete(PrivateFile companion, ReadOnlySpan<byte> magic)
    {
        if (IsOwn(CompanionBytes(companion), magic)) companion.Delete();
    }

    private static void Replace(PrivateFile companion, ReadOnlySpan<byte> magic, byte[] bytes)
    {
        if (!IsOwn(CompanionBytes(companion), magic))
        {
            throw new InvalidDataException(
                $"cannot write '{companion}' beside the fallback file, because kvd did not write that file; "
                + "give the fallback file another name");
        }

        companion.Replace(bytes);
    }

    private void ReplaceState(FallbackState state) => Replace(_state, FallbackState.Magic, state.Encode());
}
