using System.IO.Hashing;
using System.Net;
using System.Text;
using KvStore.Protocol.Client;
using KvStore.Protocol.Client.Leasing;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Services;

/// <summary>
/// One run of a service.
/// <code>u64 id, string host, string unit, string program, u64 boot, u64 start</code>
/// </summary>
/// <param name="Id">Random.</param>
/// <param name="Host">The whole name. Hosts of two sites may differ only after the first dot.</param>
/// <param name="Unit">The systemd unit with its instance, or empty.</param>
/// <param name="Boot">Identifies the host's boot. Only the times of processes with the same one are comparable.</param>
/// <param name="StartedMs">The time since that boot. Unlike the wall clock, it never jumps.</param>
internal sealed record ServiceProcess(ulong Id, string Host, string Unit, string Program, ulong Boot, long StartedMs)
{
    /// <summary>What people call the service.</summary>
    public string Title => Unit is "" ? Program : Unit;

    /// <summary>What all instances of the service are called. A template stands for its instances.</summary>
    public string Service => Unit.IndexOf('@') is var at and >= 0 ? $"{Unit[..at]}@.service" : Title;

    /// <summary>Whether a user means this service. ".service" is optional.</summary>
    public bool IsCalled(string name) => name == Title || name == Service
        || (Unit is not "" && ($"{name}.service" == Unit || $"{name}.service" == Service));

    /// <summary>Describes a run that begins now, in this process.</summary>
    public static ServiceProcess Start(string program)
    {
        // A time namespace shifts the clock. Without /proc, the times of this process compare with no others.
        var boot = TextOf("/proc/sys/kernel/random/boot_id") is { } id
            ? XxHash3.HashToUInt64(Encoding.UTF8.GetBytes(id + TextOf("/proc/self/timens_offsets")))
            : RandomId.Next();
        var unit = UnitOf(TextOf("/proc/self/cgroup") ?? "");
        return new(RandomId.Next(), Dns.GetHostName(), unit, program, boot, BootClock.NowMs);
    }

    /// <summary>Returns the innermost unit if it is a service. A scope has another name at each login.</summary>
    /// <param name="cgroups">Lines of the form "ID:CONTROLLERS:PATH", as in cgroups(7).</param>
    public static string UnitOf(string cgroups)
    {
        var unit = cgroups.Split('\n')
            .SelectMany(line => line.Split(':', 3) is [_, "" or "name=systemd", var path] ? path.Split('/') : [])
            .LastOrDefault(name => Path.GetExtension(name) is ".service" or ".scope", "");
        return Path.GetExtension(unit) is ".service" ? unit : "";
    }

    public void Write(ref WireWriter writer)
    {
        writer.UInt64(Id);
        writer.String(Host);
        writer.String(Unit);
        writer.String(Program);
        writer.UInt64(Boot);
        writer.UInt64((ulong)StartedMs);
    }

    public static ServiceProcess Read(ref WireReader reader) => new(
        reader.ReadUInt64(), reader.ReadString(), reader.ReadString(), reader.ReadString(), reader.ReadUInt64(),
        (long)reader.ReadUInt64());

    /// <summary>Returns null if the file cannot be read.</summary>
    public static string? TextOf(string path)
    {
        try
        {
            return File.ReadAllText(path);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }
}
