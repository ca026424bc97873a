using KvStore.Bench.Emulation;
using KvStore.Bench.Load;

namespace KvStore.Bench.Hardware;

/// <summary>The latency of a healthy cluster. With `sites`, the clients are at the leader's site.</summary>
internal static class LatencyPart
{
    public static async Task RunAsync(Testbed bed)
    {
        int leader = await bed.FindLeaderAsync();

        // The heavy load comes last, because the work that it leaves would disturb the others.
        foreach (Profile profile in Profile.Measured)
            await MeasureAsync(profile, Testbed.ProbeRate, profile == Profile.Cloud ? 1.5 : 0.7);
        await MeasureAsync(Profile.Cloud, 2000, 1.2);

        async Task MeasureAsync(Profile profile, int rate, double seconds)
        {
            bed.Hosts.Use(profile, leader);
            await MeasureOneAsync("strong put", LoadOperation.StrongPut);
            await MeasureOneAsync("fast put", LoadOperation.FastPut);
            if (profile == Profile.Cloud)
                await MeasureOneAsync("quorum get", LoadOperation.QuorumGet);

            Task MeasureOneAsync(string name, LoadOperation operation) =>
                bed.MeasureLatencyAsync($"{name}, {profile.Name}", operation, rate, seconds);
        }
    }
}
