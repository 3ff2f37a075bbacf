// Entries of the health history. The Raft index of a change equals its time in milliseconds.
export const timestamp = millis => new Date(millis).toISOString();

export const change = (millis, CheckID, From, To, ServiceID = 'web') => ({
    ID: `${millis.toString(16).padStart(12, '0')}-00000`,
    Time: timestamp(millis),
    Node: 'n1',
    ServiceID,
    ServiceName: ServiceID,
    CheckID,
    From,
    To,
});

export const registration = (millis, id) => change(millis, '', '', 'passing', id);
export const deregistration = millis => change(millis, '', 'passing', '');
export const nodeChange = (millis, from, to) => change(millis, 'serfHealth', from, to, '');

export const stateChange = (millis, from, to, service) =>
    change(millis, '_service_state', from, to, service);
