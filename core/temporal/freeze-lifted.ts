/** The signal by which a store worker makes a frozen run ask for its freezes again. */
export const freezeLifted = 'freezeLifted';
