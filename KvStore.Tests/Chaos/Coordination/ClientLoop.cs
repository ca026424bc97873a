using KvStore.Protocol.Client;
using KvStore.Tests.Chaos.Nodes;

namespace KvStore.Tests.Chaos.Coordination;

/// <summary>Repeats the step of a client at a steady pace. A failed request is normal under faults; any other exception is a violation.</summary>
internal static class ClientLoop
{
    public static async Task RunAsync(string name, int periodMs, Func<Task> step, ChaosJournal journal, CancellationToken stop)
    {
        using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(periodMs));
        while (await pace.WaitForNextTickAsync(CancellationToken.None) && !stop.IsCancellationRequested)
        {
            try
            {
                await step();
            }
            catch (Exception failure) when (failure is KvException || (failure is OperationCanceledException && stop.IsCancellationRequested))
            {
                // The next step tries again, unless the run is over.
            }
            catch (Exception failure)
            {
                journal.Problem("clients", $"{name}: {failure}");
                return;
            }
        }
    }
}
