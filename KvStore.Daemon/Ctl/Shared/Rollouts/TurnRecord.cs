using System.Buffers;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using KvStore.Daemon.Ctl.Framework.Children;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Services;

namespace KvStore.Daemon.Ctl.Shared.Rollouts;

/// <summary>
/// The value of the turn's key: the process that has the turn. docs/reference/storage-format.md has the format.
/// </summary>
/// <param name="SentMs">When the process sent the record, by the clock of its boot.</param>
internal sealed record TurnRecord(ServiceProcess Process, long SentMs = 0)
{
    /// <summary>A hash of the host's machine id, or empty.</summary>
    public string Machine { get; init; } = "";

    /// <summary>With <see cref="StartTicks"/>, it names the process for the other processes of its host.</summary>
    public int Pid { get; init; }

    /// <inheritdoc cref="ProcessStatus.StartTicks"/>
    public long StartTicks { get; init; }

    /// <summary>The pid namespace in which <see cref="Pid"/> counts, or empty.</summary>
    public string PidNamespace { get; init; } = "";

    /// <summary>Describes this process. The machine id is confidential (machine-id(5)).</summary>
    public static TurnRecord OfThis(ServiceProcess process) => new(process)
    {
        Machine = ServiceProcess.TextOf("/etc/machine-id")?.Trim() is { Length: 32 } id
            ? Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes($"kvd-turn {id}")).AsSpan(0, 16))
            : "",
        Pid = Environment.ProcessId,
        PidNamespace = new FileInfo("/proc/self/ns/pid").LinkTarget ?? "",
        StartTicks = ProcessStatus.Own.StartTicks,
    };

    /// <summary>Whether a record is part of a running program, and not data: it has a lease, or is a turn.</summary>
    public static bool BelongsToProgram(in ScanRecord record) => record.Lease != 0 || Decode(record.Value) is not null;

    /// <returns>Null if the value is something else.</returns>
    public static TurnRecord? Decode(ReadOnlyMemory<byte> value)
    {
        if (!value.Span.StartsWith("{\"host\":"u8) || value.Span.IndexOf("\"sent_ms\":"u8) < 0) return null;
        try
        {
            using var document = JsonDocument.Parse(value);
            var json = document.RootElement;
            var process = new ServiceProcess(
                Hex("process"), Text("host"), Text("unit"), Text("program"), Hex("boot"), Number("started_ms"));
            return new TurnRecord(process, Number("sent_ms"))
            {
                Machine = Text("machine"),
                Pid = json.GetProperty("pid").GetInt32(),
                StartTicks = Number("start_ticks"),
                PidNamespace = json.TryGetProperty("pid_namespace", out _) ? Text("pid_namespace") : "",
            };

            string Text(string name) => json.GetProperty(name).GetString() ?? "";
            ulong Hex(string name) => Convert.ToUInt64(Text(name), 16);
            long Number(string name) => json.GetProperty(name).GetInt64();
        }
        catch (Exception failure) when (failure is JsonException or KeyNotFoundException or InvalidOperationException
            or FormatException or OverflowException or ArgumentException)
        {
            return null;
        }
    }

    public byte[] Encode()
    {
        var bytes = new ArrayBufferWriter<byte>();
        using (var json = new Utf8JsonWriter(bytes))
        {
            json.WriteStartObject();
            json.WriteString("host", Process.Host);
            json.WriteString("unit", Process.Unit);
            json.WriteString("program", Process.Program);
            json.WriteString("process", $"{Process.Id:x16}");
            json.WriteString("machine", Machine);
            json.WriteNumber("pid", Pid);
            json.WriteString("pid_namespace", PidNamespace);
            json.WriteNumber("start_ticks", StartTicks);
            json.WriteString("boot", $"{Process.Boot:x16}");
            json.WriteNumber("started_ms", Process.StartedMs);
            json.WriteNumber("sent_ms", SentMs);
            json.WriteEndObject();
        }

        return bytes.WrittenSpan.ToArray();
    }

    /// <summary>Whether the other process can look for this one in /proc.</summary>
    public bool IsVisibleTo(TurnRecord other) => PidNamespace is not "" && PidNamespace == other.PidNamespace;

    /// <summary>Whether /proc shows its writer as another process that still runs.</summary>
    public bool IsWriterRunning() => Pid != Environment.ProcessId
        && ProcessStatus.Of(Pid) is { HasEnded: false } writer && writer.StartTicks == StartTicks;

    /// <summary>Whether an earlier process of the same service on the same host has written it.</summary>
    public bool Precedes(TurnRecord next) =>
        (Process.Host, Process.Title) == (next.Process.Host, next.Process.Title)
        && (Process.Boot == next.Process.Boot
            ? SentMs < next.Process.StartedMs
            : Machine is not "" && Machine == next.Machine);
}
