using System.Text.Json.Serialization;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Tests.Manual;

/// <summary>The C# examples of the manual. <see cref="ManualTests"/> keeps them equal to the pages.</summary>
internal sealed class ClientExamples(TextWriter output)
{
    /// <summary>Hides <see cref="System.Console"/>, so that a test can read what an example prints.</summary>
    private TextWriter Console => output;

    public async Task FirstProgram(string[] args)
    {
        await using var kv = await KvClient.ConnectAsync(args[0]);
        await kv.PutAsync("greeting", "hello", new() { Ttl = TimeSpan.FromMinutes(5) });
        Console.WriteLine(await kv.GetStringAsync("greeting"));
    }

    public async Task UseTheClient(string[] args)
    {
        await using var kv = await KvClient.ConnectAsync(args[0]);

        await kv.PutAsync("{shop}/greeting", "hello", new() { Ttl = TimeSpan.FromMinutes(5) });
        Console.WriteLine(await kv.GetStringAsync("{shop}/greeting"));    // hello; null if the key is absent

        await foreach (var update in kv.WatchAsync("{shop}/greeting"))
        {
            foreach (var change in update.Events) Console.WriteLine(change);    // put {shop}/greeting = hello
            if (update.Find("{shop}/greeting") is null) break;
            await kv.DeleteAsync("{shop}/greeting");    // The next update prints: delete {shop}/greeting
        }

        await using (var job = await kv.LockAsync("{shop}/job"))
        {
            Console.WriteLine("Only one process is here at a time.");
        }

        await kv.PutJsonAsync("{shop}/user/42", new User("Ada", 0), AppJson.Default.User);
        await kv.UpdateJsonAsync("{shop}/user/42", AppJson.Default.User, user => user with { Visits = user.Visits + 1 });
        Console.WriteLine(await kv.GetJsonAsync("{shop}/user/42", AppJson.Default.User));    // User { Name = Ada, Visits = 1 }

        await kv.UpdateAsync("{shop}/log", log => (log ?? "") + "opened;");
        Console.WriteLine(await kv.TryAddAsync("{shop}/jobs/7", "mine"));    // True for one caller only
        Console.WriteLine(await kv.AddAsync("{shop}/visits", 1));            // the sum
        await kv.ExpireAsync("{shop}/log", TimeSpan.FromHours(1));    // False if the key is absent

        await foreach (var record in kv.ScanRecordsAsync("{shop}/user/")) Console.WriteLine(record.KeyText);

        var scan = new ScanRequest { Prefix = "{shop}/"u8.ToArray(), LimitRecords = 2 };
        var page = await kv.ScanPageAsync(scan);
        if (page.More) page = await kv.ScanPageAsync(scan with { Cursor = page.Cursor });
        foreach (var record in page.Records) Console.WriteLine(record.KeyText);    // the second page

        var id = IdempotencyId.Of((ulong)DateTimeOffset.UtcNow.AddMinutes(10).ToUnixTimeMilliseconds(), Guid.NewGuid().ToByteArray());
        try
        {
            await kv.PutAsync("{shop}/order/7", "paid", new() { RequestId = id });
        }
        catch (KvException failure) when (failure.Outcome == Outcome.Unknown)
        {
            await kv.OutcomeAsync(id, "{shop}/order/7");
        }

        await kv.PutAsync("{shop}/book/stock", "10");
        var stock = await kv.GetAsync("{shop}/book/stock", ReadOptions.Quorum);
        try
        {
            await kv.BatchAsync(
            [
                WriteOperation.Put("{shop}/book/stock", "9", WriteCondition.IfRevision(stock.Revision)),
                WriteOperation.Put("{shop}/book/sold/7", "Ada"),
            ]);
        }
        catch (KvException failure) when (failure.Code == KvError.ConditionFailed)
        {
            Console.WriteLine("The stock has changed. Read it again.");
        }

        await using var lease = await kv.GrantAsync("{shop}/web/a", TimeSpan.FromSeconds(15));
        await kv.PutAsync("{shop}/web/a", "10.0.0.7:8080", new() { Lease = lease.Id });

        await using var held = await kv.LockAsync("{shop}/report/lock", new() { Wait = TimeSpan.FromSeconds(30) });
        await kv.BatchAsync([held.Check, WriteOperation.Add("{shop}/report/runs", 1)], cancellation: held.Lost);

        foreach (var member in (await kv.Admin.TopologyAsync()).Members)
        {
            var status = await kv.Admin.StatusAsync(member.Address);
            Console.WriteLine($"{status.Name} is {status.State}");    // n1 is Up
        }
    }
}

internal sealed record User(string Name, int Visits);

[JsonSerializable(typeof(User))]
internal sealed partial class AppJson : JsonSerializerContext;
