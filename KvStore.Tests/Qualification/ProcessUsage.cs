namespace KvStore.Tests.Qualification;

/// <summary>What a running process uses, according to /proc.</summary>
internal sealed record ProcessUsage(
    double ResidentMiB, double AnonymousMiB, double PeakMiB, int Threads, int Descriptors)
{
    public static ProcessUsage Of(int pid)
    {
        var status = File.ReadLines($"/proc/{pid}/status").Select(line => line.Split(':', 2))
            .ToDictionary(pair => pair[0], pair => pair[1].Trim().Split(' ')[0]);
        var descriptors = Directory.GetFileSystemEntries($"/proc/{pid}/fd").Length;
        return new(MiB("VmRSS"), MiB("RssAnon"), MiB("VmHWM"), int.Parse(status["Threads"]), descriptors);

        double MiB(string name) => long.Parse(status[name]) / 1024.0;
    }
}
