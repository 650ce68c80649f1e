/** The query by which a store worker reads what a workflow keeps in the control store. */
export const storedRunQuery = 'storedRun';
