using System.Buffers;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using KvStore.Protocol.Services;

namespace KvStore.Daemon.Ctl.Services.Turns;

/// <summary>
/// The value of the turn's key: the process that has the turn. docs/reference/rollouts.md has the format.
/// </summary>
/// <param name="Machine">A hash of the host's machine id, or empty.</param>
/// <param name="SentMs">When the process sent the record, by the clock of its boot.</param>
internal sealed record TurnRecord(ServiceProcess Process, string Machine, long SentMs)
{
    /// <summary>The machine id is confidential (machine-id(5)).</summary>
    public static string OwnMachine() => ServiceProcess.TextOf("/etc/machine-id")?.Trim() is { Length: 32 } id
        ? Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes($"kvd-turn {id}")).AsSpan(0, 16))
        : "";

    /// <returns>Null if the value is something else.</returns>
    public static TurnRecord? Decode(ReadOnlyMemory<byte> value)
    {
        try
        {
            using var document = JsonDocument.Parse(value);
            var json = document.RootElement;
            var process = new ServiceProcess(
                Hex("process"), Text("host"), Text("unit"), Text("program"), Hex("boot"), Number("started_ms"));
            return new TurnRecord(process, Text("machine"), Number("sent_ms"));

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
            json.WriteString("boot", $"{Process.Boot:x16}");
            json.WriteNumber("started_ms", Process.StartedMs);
            json.WriteNumber("sent_ms", SentMs);
            json.WriteEndObject();
        }

        return bytes.WrittenSpan.ToArray();
    }

    /// <summary>Whether an earlier process of the same service on the same host has written it.</summary>
    public bool IsOfPredecessorOf(ServiceProcess next, string machine) =>
        (Process.Host, Process.Unit, Process.Program) == (next.Host, next.Unit, next.Program)
        && (Process.Boot == next.Boot ? SentMs < next.StartedMs : Machine is not "" && Machine == machine);
}
