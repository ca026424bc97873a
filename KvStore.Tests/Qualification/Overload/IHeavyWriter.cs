namespace KvStore.Tests.Qualification.Overload;

/// <summary>A client of one node that neither retries nor backs off, unlike the client libraries.</summary>
internal interface IHeavyWriter : IDisposable
{
    const string Acknowledged = "acknowledged";

    /// <summary>The listener's form of the error `overloaded` with the outcome `not_applied`.</summary>
    const string Refused = "refused";

    /// <summary>Returns <see cref="Acknowledged"/>, <see cref="Refused"/>, or the text of another answer.</summary>
    Task<string> PutAsync(string key, byte[] value);
}
