namespace KvStore.Tests.Qualification.Overload;

/// <summary>Gives each put to the next of several writers.</summary>
internal sealed class WriterGroup(IHeavyWriter[] writers) : IHeavyWriter
{
    private int _puts;

    public static async Task<IHeavyWriter> ConnectAsync(string listener, IEnumerable<Target> targets)
    {
        var writers = new List<IHeavyWriter>();
        foreach (var target in targets) writers.Add(await target.ConnectAsync(listener));
        return new WriterGroup([.. writers]);
    }

    public Task<string> PutAsync(string key, byte[] value) =>
        writers[Interlocked.Increment(ref _puts) % writers.Length].PutAsync(key, value);

    public void Dispose() => Array.ForEach(writers, writer => writer.Dispose());
}
