using System.Text;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Tests.Manual;

/// <summary>The C# examples of the manual, one method for each page. <see cref="ManualTests"/> keeps them equal to the pages.</summary>
internal sealed class ClientExamples(TextWriter output)
{
    /// <summary>Hides <see cref="System.Console"/>, so that a test can read what an example prints.</summary>
    private TextWriter Console => output;

    public async Task GettingStarted(string[] args)
    {
        await using var client = await KvClient.ConnectAsync(new KvClientOptions { Endpoints = args });
        await client.PutAsync("user/42"u8.ToArray(), "Ada"u8.ToArray());
        var user = await client.GetAsync("user/42"u8.ToArray());
        Console.WriteLine(user.Found ? Encoding.UTF8.GetString(user.Value.Span) : "not found");
    }

    public async Task UseTheClient(string connectionString)
    {
        await using var client = await KvClient.ConnectAsync(connectionString);

        var key = "shop/stock"u8.ToArray();
        await client.PutAsync(key, "10"u8.ToArray());
        await client.PutAsync("shop/session"u8.ToArray(), "ada"u8.ToArray(), new WriteOptions(WriteMode.Fast, TtlMs: 30_000));
        var stock = await client.GetAsync(key, ReadOptions.Quorum);

        try
        {
            await client.PutAsync(key, "9"u8.ToArray(), new WriteOptions(Condition: WriteCondition.IfRevision(stock.Revision)));
        }
        catch (KvException failure) when (failure.Code == KvError.ConditionFailed)
        {
            Console.WriteLine("The stock has changed. Read it again.");
        }

        await client.BatchAsync(new WriteOperation[]
        {
            new(WriteKind.Put, "shop/{cart7}/book"u8.ToArray(), "2"u8.ToArray(), Condition: WriteCondition.IfAbsent),
            new(WriteKind.Delete, "shop/{cart7}/pen"u8.ToArray()),
        });
        await foreach (var page in client.ScanAsync(new ScanRequest { Prefix = "shop/"u8.ToArray() }))
        {
            foreach (var record in page.Records) Console.WriteLine(Encoding.UTF8.GetString(record.Key.Span));
        }

        var visits = await client.AddAsync("shop/visits"u8.ToArray(), 1);

        await using var held = await client.LockAsync("shop/{report}/lock"u8.ToArray());
        await client.BatchAsync(new[] { held.Check, WriteOperation.Add("shop/{report}/runs"u8.ToArray(), 1) }, cancellation: held.Lost);

        await using var lease = await client.GrantAsync("shop/web/a"u8.ToArray(), TimeSpan.FromSeconds(15));
        await client.PutAsync(lease.Name, "10.0.0.7:8080"u8.ToArray(), new WriteOptions { Lease = lease.Id });

        await foreach (var update in client.WatchAsync("shop/web/"u8.ToArray()))
        {
            foreach (var change in update.Events) Console.WriteLine($"{change.Kind} {Encoding.UTF8.GetString(change.Key.Span)}");
            if (update.Records.Count > 0) break;
        }

        var order = "shop/order/7"u8.ToArray();
        var id = IdempotencyId.Of((ulong)DateTimeOffset.UtcNow.AddMinutes(10).ToUnixTimeMilliseconds(), Guid.NewGuid().ToByteArray());
        try
        {
            await client.PutAsync(order, "paid"u8.ToArray(), new WriteOptions(RequestId: id));
        }
        catch (KvException failure) when (failure.Outcome == Outcome.Unknown)
        {
            await client.OutcomeAsync(id, order);
        }
    }
}
