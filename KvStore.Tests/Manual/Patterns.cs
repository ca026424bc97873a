using KvStore.Protocol.Client;
using KvStore.Protocol.Hosting;
using KvStore.Protocol.Messages;
using Microsoft.Extensions.Logging;

namespace KvStore.Tests.Manual;

/// <summary>The code of docs/how-to/patterns.md. <see cref="ManualTests"/> keeps it equal to the page.</summary>
internal sealed class Patterns(IKvClient kv)
{
    public Task<bool> RegisterAsync(string id, string email) => TryBatchAsync(
        WriteOperation.Put($"{{shop}}/users/id/{id}", email, WriteCondition.IfAbsent),
        WriteOperation.Put($"{{shop}}/users/email/{email}", id, WriteCondition.IfAbsent));

    public Task<bool> OrderAsync(string item, string order, int count) => TryBatchAsync(
        WriteOperation.AddWithin($"{{shop}}/{item}/stock", -count, min: 0),
        WriteOperation.Put($"{{shop}}/{item}/orders/{order}", $"{count}", WriteCondition.IfAbsent));

    public async Task EnqueueAsync(string job) => await kv.PutAsync($"{{shop}}/mail/{Guid.CreateVersion7()}", job);

    public async Task WorkAsync(Func<string, Task> handle, CancellationToken stop)
    {
        await using var lease = await kv.GrantAsync("{shop}/mail/worker", TimeSpan.FromSeconds(15), stop);
        await foreach (var update in kv.WatchAsync("{shop}/mail/", cancellation: stop))
        {
            foreach (var job in update.Records.Values.Where(record => record.Lease == 0))
            {
                var claim = $"{job.KeyText}/claim";
                if (update.Find(claim) is not null) continue;
                var isMine = await TryBatchAsync(
                    WriteOperation.Check(job.Key, WriteCondition.IfPresent),
                    WriteOperation.Put(claim, "", WriteCondition.IfAbsent) with { Lease = lease.Id });
                if (!isMine) continue;
                List<WriteOperation> end = [WriteOperation.Delete(job.Key), WriteOperation.Delete(claim)];
                try
                {
                    await handle(job.ValueText);
                }
                catch (Exception failure) when (!stop.IsCancellationRequested)
                {
                    var failed = $"{{shop}}/mail-failed/{Guid.CreateVersion7()}";
                    end.Add(WriteOperation.Put(failed, job.Value));
                    end.Add(WriteOperation.Put($"{failed}/error", failure.ToString()));
                }

                await kv.BatchAsync(end.ToArray(), cancellation: stop);
            }
        }
    }

    public async Task<bool> AllowAsync(string user, int limit, TimeSpan window) =>
        await kv.AddWithinAsync($"{{shop}}/rate/{user}", 1, max: limit, options: new() { Ttl = window }) is not null;

    private async Task<bool> TryBatchAsync(params WriteOperation[] operations)
    {
        try
        {
            await kv.BatchAsync(operations);
            return true;
        }
        catch (KvException failure) when (failure.Code == KvError.ConditionFailed)
        {
            return false;
        }
    }
}

internal sealed class Billing(IKvClient kv, ILogger<Billing> logger)
    : KvdLeaderService(kv, "{shop}/billing/leader", logger)
{
    protected override async Task LeadAsync(KvLock held, CancellationToken cancellation)
    {
        using var timer = new PeriodicTimer(TimeSpan.FromMinutes(1));
        do
        {
            var run = WriteOperation.Add("{shop}/billing/runs", 1);
            await Client.BatchAsync([held.Check, run], cancellation: cancellation);
        }
        while (await timer.WaitForNextTickAsync(cancellation));
    }
}
