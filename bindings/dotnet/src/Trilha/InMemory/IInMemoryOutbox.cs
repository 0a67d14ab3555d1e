namespace Trilha;

/// <summary>Stands for the outbox's tables on the InMemory provider.</summary>
internal interface IInMemoryOutbox
{
    void Add(ModuleDefinition module, IEnumerable<OutgoingMessage> written);

    /// <summary>Returns whether the message was still waiting.</summary>
    bool CancelDelayed(ModuleDefinition module, string tenant, string key);
}
