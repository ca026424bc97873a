namespace KvStore.Tests.Harness;

/// <summary>A process or a host whose output can explain a failed test. All members work after its disposal, too.</summary>
internal interface ITestProcess
{
    string Name { get; }

    string Log { get; }

    /// <summary>Describes an exit that no test expects. It is null if there was none.</summary>
    string? Crash => null;

    /// <summary>Returns the current status, or the last one before the disposal.</summary>
    string Status();

    void Kill();
}
