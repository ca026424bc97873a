using System.Text;
using KvStore.Daemon.Ctl.Framework.Input;
using KvStore.Daemon.Input;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Data.Input.Formats;

/// <summary>The settings of a file as puts, and the doubts about them.</summary>
/// <param name="prefix">Is put before every name.</param>
/// <param name="findsSecrets">Whether a secret in clear text is a doubt.</param>
internal sealed class SettingList(byte[] prefix, bool findsSecrets = false)
{
    public const int MaxSettings = 1_000_000;

    /// <summary>Nested names and aliases repeat text, so the puts can be larger than their file.</summary>
    private const int MaxBytes = 128 << 20;

    private readonly Dictionary<string, WriteOperation> _puts = [];
    private long _bytes;

    /// <summary>Each says how its line is read, and how to make it clear.</summary>
    public LineMessages Doubts { get; } = new();

    public IReadOnlyCollection<string> Names => _puts.Keys;

    public IReadOnlyCollection<WriteOperation> Puts => _puts.Values;

    /// <summary>Whether the file had nothing but blanks, not even a comment.</summary>
    public bool IsBlank { get; init; }

    public bool IsJson { get; init; }

    public Doubt? Doubt => this switch
    {
        { IsBlank: true } => ImportDoubts.Empty,
        { IsJson: true } when ImportDoubts.OfErrorBody(Names) is { } error => error,
        { Doubts.All: [var only] } => new(only, "Correct that line", "read it as described"),
        { Doubts.All: [_, ..] all } => new(string.Join("\n  ", all), "Correct these lines", "read them as described"),
        _ => null,
    };

    public static FormatException TooMany(long line) => LineMessages.Fault(
        line, $"a file has at most {MaxSettings} settings, of {MaxBytes >> 20} MiB in all. Split it");

    /// <exception cref="FormatException">It exceeds a limit.</exception>
    public void Add(long line, string name, string text)
    {
        RequireName(line, name);
        var put = new WriteOperation(
            WriteKind.Put, (byte[])[.. prefix, .. Encoding.UTF8.GetBytes(name)], Encoding.UTF8.GetBytes(text));
        if (put.Value.Length > Limits.ValueBytes)
            throw LineMessages.Fault(line, $"{JsonFields.Shown(name)}: a value has at most {Limits.ValueBytes} bytes");
        if (_puts.TryGetValue(name, out var earlier) && !earlier.Value.Span.SequenceEqual(put.Value.Span))
            DoubtRepeat(line, name);
        _puts[name] = put;
        if (_puts.Count > MaxSettings || (_bytes += put.Key.Length + put.Value.Length) > MaxBytes) throw TooMany(line);
        if (FileDoubts.OfVariable(Path.GetFileName(name), put.Value.Span, findsSecrets) is { } unfit)
            Doubts.Add(line, $"{JsonFields.Shown(name)} {unfit}");
    }

    /// <exception cref="FormatException">Its key would be too long.</exception>
    public void RequireName(long line, string name)
    {
        if (prefix.Length + Encoding.UTF8.GetByteCount(name) > Limits.KeyBytes)
            throw LineMessages.Fault(line, $"the key has more than {Limits.KeyBytes} bytes");
    }

    public void DoubtRepeat(long line, string name) =>
        Doubts.Add(line, $"{JsonFields.Shown(name)} is set again, and the later value wins. Remove one of the two");
}
