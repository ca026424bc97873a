namespace KvStore.Tests.Qualification.Overload;

/// <summary>Gives each put to the next of several writers.</summary>
internal sealed class WriterGroup(IHeavyWriter[] writers, Target firstTarget) : IHeavyWriter
{
    private int _puts;

    public IHeavyWriter First => writers[0];

    public Target FirstTarget => firstTarget;

    public static async Task<WriterGroup> ConnectAsync(string listener, IEnumerable<Target> targets)
    {
        var (all, writers) = (targets.ToList(), new List<IHeavyWriter>());
        foreach (var target in all) writers.Add(await target.ConnectAsync(listener));
        return new WriterGroup([.. writers], all[0]);
    }

    public Task<string> PutAsync(string key, byte[] value) =>
        writers[Interlocked.Increment(ref _puts) % writers.Length].PutAsync(key, value);

    public void Dispose() => Array.ForEach(writers, writer => writer.Dispose());
}
